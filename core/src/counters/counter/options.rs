//! The options of a counter.

use std::sync::OnceLock;

use super::{Counter, CounterFormat, Encoding};

impl Counter {
    /// Sets the format of the bytes in the node. Everyone who shares the counter must use the same format. Default
    /// [`CounterFormat::I64`]. Unless you set it, eight bytes of text such as `12345678` fail with `BAD_DATA`.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::CounterFormat;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// // Shares the node with a kazoo `Counter`.
    /// let visits = client.counter("/kazoo/visits").format(CounterFormat::Text);
    /// visits.increment().await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn format(mut self, format: CounterFormat) -> Counter {
        self.encoding = Encoding { format, is_explicit: true };
        self.ledger = OnceLock::new();
        self
    }

    /// Sets the value of a missing or empty node, which is also the value that its first change starts from. Default 0. It must
    /// be within the bounds and the format's range.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let ports = client.counter("/counters/ports").default(30_000);
    /// assert_eq!(ports.get().await?, 30_000);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn default(mut self, default: i64) -> Counter {
        self.bounds.default = default;
        self
    }

    /// Sets the least value. A change through this handle whose result is less fails with `OVERFLOW` and writes nothing, unless
    /// the value is already too low and the change does not lower it. Values that other handles wrote are read as they are.
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::ErrorCode;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let stock = client.counter("/stock/4711").min(0);
    /// match stock.add(-3).await {
    ///     Ok(left) => println!("sold 3, {left} left"),
    ///     Err(error) if error.code() == ErrorCode::Overflow => println!("sold out"),
    ///     Err(error) => return Err(error),
    /// }
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn min(mut self, min: i64) -> Counter {
        self.bounds.min = min;
        self
    }

    /// Sets the greatest value. It works as [`min`](Counter::min) does.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let workers = client.counter("/counters/workers").min(0).max(8);
    /// workers.increment().await?;   // fails with `OVERFLOW` if there are 8 already
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn max(mut self, max: i64) -> Counter {
        self.bounds.max = max;
        self
    }

    /// Sets whether a change whose reply is lost still has a known outcome. Default `true`. The client needs a child of
    /// the counter's node for this.
    ///
    /// `false` is for nodes whose ACL forbids children. A change whose reply is lost is then `INDETERMINATE`, unless
    /// the node's version proves that it was not applied. A change that is made while no other is under way costs a second round
    /// trip, to read the node first: without the child, a node that was deleted and created again could not be noticed. If that happens
    /// between the read and the write, and the new node has the same version, the write replaces its value, as that of Curator or kazoo would.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let hits = client.counter("/readonly/hits").exactly_once(false);
    /// hits.increment().await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn exactly_once(mut self, exactly_once: bool) -> Counter {
        self.exactly_once = exactly_once;
        self.ledger = OnceLock::new();
        self
    }

    /// Sets the counter's label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let counter = client.counter("/counters/users/7").name("visits");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Counter {
        let renamed = self.context.renamed(&self.instruments, &name.into());
        match renamed {
            Ok(instruments) => self.instruments = instruments,
            Err(error) => self.path = self.path.and(Err(Box::new(error))),
        }
        self
    }
}
