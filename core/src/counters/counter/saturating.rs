//! Adds that saturate at a bound instead of failing.

use super::Counter;
use super::change::{CounterReply, Update};
use crate::op::Op;

impl Counter {
    /// Adds `n`, as [`add`](Counter::add) does, but brings a result that is outside the bounds or the format's range to the nearest
    /// limit instead of failing. Returns the new value. A value that is outside the bounds already only moves towards them.
    ///
    /// # Errors
    /// Those of [`add`](Counter::add) but `OVERFLOW`.
    ///
    /// # Cancel safety
    /// As for [`add`](Counter::add).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let credit = client.counter("/credit/ada").min(0).max(100);
    /// let left = credit.add_saturating(-30).await?; // 0 if there were less than 30
    /// # Ok(()) }
    /// ```
    pub fn add_saturating(&self, n: i64) -> Op<i64> {
        self.change(Update::AddSaturating(n), CounterReply::After)
    }
}
