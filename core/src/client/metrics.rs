//! Reads the metrics of a client.

use super::Client;
use crate::error::Result;
use crate::metrics::Metrics;

impl Client {
    /// Returns what the locks, counters, limits and jobs of this client have done since its start. Costs no round trip, and works
    /// after the close too.
    ///
    /// # Errors
    /// `FORKED` in a child of fork().
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/report").name("report").acquire().await?;
    /// assert_eq!(client.metrics()?.value("zkcoord.lock.held", &[("name", "report")])?, 1);
    /// # Ok(()) }
    /// ```
    pub fn metrics(&self) -> Result<Metrics> {
        let context = self.context.get()?;
        Ok(context.registry().collect(&context.supervisor().session_metrics()))
    }

    /// Returns the [`metrics`](Client::metrics) in Prometheus's text format. Serve it as `text/plain; version=0.0.4; charset=utf-8`.
    ///
    /// # Errors
    /// `FORKED` in a child of fork().
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// print!("{}", client.metrics_text()?);
    /// # Ok(()) }
    /// ```
    pub fn metrics_text(&self) -> Result<String> {
        Ok(self.metrics()?.to_string())
    }
}
