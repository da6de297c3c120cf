//! The method by which a client makes values.

use super::Client;
use crate::path::ZnodePath;
use crate::values::Value;

impl Client {
    /// Returns the value at `path`: a node with plain bytes. Sends no request.
    ///
    /// An invalid path is reported by the operations, as for [`mutex`](Client::mutex).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.value("/config/primary").set("db-2:5432").await?;
    /// # Ok(()) }
    /// ```
    pub fn value(&self, path: impl AsRef<str>) -> Value {
        Value::new(self.context.clone(), ZnodePath::parse("path", path.as_ref()))
    }
}
