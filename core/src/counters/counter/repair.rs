//! Repairs a counter whose node holds foreign bytes.

use super::Counter;
use super::change::{CounterReply, Update};
use crate::op::Op;

impl Counter {
    /// Sets the value if the node holds something other than a counter, which makes every other operation fail with `BAD_DATA`.
    /// Returns whether it did. A valid value stays as it is, and so does a missing or empty node.
    ///
    /// The bytes that are replaced are lost. They may belong to other software, or to a counter of another
    /// [`format`](Counter::format): the message of `BAD_DATA` shows them.
    ///
    /// # Errors
    /// Those of [`add`](Counter::add) but `BAD_DATA`.
    ///
    /// # Cancel safety
    /// As for [`add`](Counter::add).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let invoices = client.counter("/counters/invoices");
    /// if invoices.repair(48_000).await? {
    ///     println!("the counter was damaged, and goes on at 48,000");
    /// }
    /// # Ok(()) }
    /// ```
    pub fn repair(&self, value: i64) -> Op<bool> {
        self.change(Update::Repair(value), CounterReply::Written)
    }
}
