//! The counts of a sweep.

/// The counts of what [`Client::sweep`](crate::Client::sweep) has deleted, or in a dry run would delete.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let report = client.sweep("/limits", zkcoord::SweepOptions::new()).await?;
/// println!("deleted {} of {}, {} of them rate limiters", report.deleted, report.examined, report.rate_limiters);
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SweepReport {
    /// `true` if nothing was really deleted.
    pub dry_run: bool,
    /// The number of nodes that were read.
    pub examined: usize,
    /// The sum of the counts by kind, from `rate_limiters` to `directories`.
    pub deleted: usize,
    /// The rate limiters whose permits had all expired.
    pub rate_limiters: usize,
    /// The window counters whose events had all expired.
    pub window_counters: usize,
    /// The keys of miss guards that were neither held absent nor in use.
    pub miss_keys: usize,
    /// The keys of jobs; see [`SweepOptions::once_older_than`](crate::SweepOptions::once_older_than).
    pub once_keys: usize,
    /// The records that dead clients left below counters and rate limiters.
    pub records: usize,
    /// The stripes of clients that are gone. Their amounts were added to their striped counters.
    pub stripes: usize,
    /// The empty directories; see [`SweepOptions::empty_directories`](crate::SweepOptions::empty_directories).
    pub directories: usize,
    /// The number of nodes that were left out because of an operator's ACL or a refused request. The log names the first.
    pub refused: usize,
}

/// The kinds of what a sweep deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    RateLimiter,
    WindowCounter,
    MissKey,
    OnceKey,
    Record,
    Stripe,
    Directory,
}

impl SweepReport {
    pub(super) fn count(&mut self, kind: Kind, deleted: usize) {
        self.deleted += deleted;
        *match kind {
            Kind::RateLimiter => &mut self.rate_limiters,
            Kind::WindowCounter => &mut self.window_counters,
            Kind::MissKey => &mut self.miss_keys,
            Kind::OnceKey => &mut self.once_keys,
            Kind::Record => &mut self.records,
            Kind::Stripe => &mut self.stripes,
            Kind::Directory => &mut self.directories,
        } += deleted;
    }
}
