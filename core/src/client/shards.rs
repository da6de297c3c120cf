//! The method by which a client makes shards.

use super::Client;
use crate::path::ZnodePath;
use crate::shards::Shards;

impl Client {
    /// Returns `count` pieces of work, from 1 to 65,536, that are spread over the workers of `path`. All workers must give the same count.
    /// Sends no request.
    ///
    /// An invalid path or count is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let owners = client.shards("/orders/partitions", 64).owners().await?;
    /// println!("{} of 64 shards are being worked on", owners.len());
    /// # Ok(()) }
    /// ```
    pub fn shards(&self, path: impl AsRef<str>, count: u32) -> Shards {
        Shards::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()), count)
    }
}
