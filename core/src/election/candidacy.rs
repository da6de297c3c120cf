//! Runs a function whenever this client leads: step 4 of the [recipe](super).

use std::convert::Infallible;
use std::fmt::Debug;

use tracing::Instrument;

use super::Election;
use crate::error::{Error, Result};
use crate::locks::Guard;
use crate::util::time::sleep_until;
use crate::work::{Backoff, Dispatcher, OnError, Recipe, RunLoop, future};

impl Election {
    /// Waits until this client leads, and runs `lead(guard)`. If `lead` ends while it leads, the next candidate takes over, and this
    /// returns the result of `lead`. Returns `None` after [`resign`](Election::resign) or [`leave`](Election::leave).
    ///
    /// When its guard is lost, `lead` must return, or fail with the guard's `LOCK_LOST` or an error that wraps it. It runs again
    /// when this client leads again. If it has dropped its guard, it cannot learn of a loss, so its future is dropped instead.
    ///
    /// # Errors
    /// Any other error of `lead`, and those of [`campaign`](Election::campaign). An error in an outage or after an unplanned loss goes to
    /// stderr instead, and the candidate stands again.
    ///
    /// # Cancel safety
    /// Dropping the future drops `lead`, and withdraws the candidate. A guard that `lead` has moved elsewhere is lost, as after
    /// [`leave`](Election::leave).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let lead = |guard: zkcoord::Guard| async move {
    ///     println!("leading with fencing token {}", guard.token());
    ///     guard.lost().await
    /// };
    /// client.election("/leader").run(lead).await?;
    /// # Ok(()) }
    /// ```
    pub async fn run<F, T, E>(&self, mut lead: impl FnMut(Guard) -> F) -> Result<Option<T>, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Debug,
    {
        future::run(self.run_loop(OnError::Stop)?, |_, guard| lead(guard), future::classify, |_, _| ()).await
    }

    /// Like [`run`](Election::run), but an error of `lead` goes to `on_error`. The candidate then steps down,
    /// [backs off](OnError::Retry), and campaigns again.
    ///
    /// # Errors
    /// Those of [`campaign`](Election::campaign).
    ///
    /// # Cancel safety
    /// As for [`run`](Election::run).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn lead(guard: zkcoord::Guard) -> zkcoord::Result<()> { Ok(()) }
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// client.election("/leader").run_retrying(lead, |error| eprintln!("{error}")).await?;
    /// # Ok(()) }
    /// ```
    pub async fn run_retrying<F, T, E>(
        &self,
        mut lead: impl FnMut(Guard) -> F,
        mut on_error: impl FnMut(E),
    ) -> Result<Option<T>, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<Error> + Debug,
    {
        let run_loop = self.run_loop(OnError::Retry)?;
        future::run(run_loop, |_, guard| lead(guard), future::classify, |_, error| on_error(error)).await
    }

    /// Starts the loop behind [`run`](Election::run), which campaigns in the background. [`RunLoop`] has an example.
    ///
    /// # Errors
    /// Those of [`path`](Election::path).
    pub fn run_loop(&self, on_error: OnError) -> Result<RunLoop> {
        self.path()?;
        let election = self.clone();
        Ok(self.loops.get()?.start(self.context.get()?, Recipe::Election, on_error, |dispatcher| {
            async move { dispatcher.run(election.campaign_repeatedly(&dispatcher)).await }.in_current_span()
        }))
    }

    /// Like [`resign`](Election::resign), but if no [`run`](Election::run) of this handle or its clones has started yet, the first one
    /// ends at once. Use it to shut down, since a signal may arrive before `run` starts.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let election = client.election("/leader");
    /// election.leave();
    /// assert!(election.run(|guard| async move { guard.lost().await }).await?.is_none());
    /// # Ok(()) }
    /// ```
    pub fn leave(&self) {
        if let Ok(loops) = self.loops.get() {
            loops.leave();
        }
        self.resign();
    }

    async fn campaign_repeatedly(&self, dispatcher: &Dispatcher) -> Result<Infallible> {
        let mut backoff = Backoff::default();
        loop {
            let guard = self.campaign().await?;
            sleep_until(dispatcher.offer(None, guard, Box::new(()), &mut backoff).await?).await;
            dispatcher.ready().await;
        }
    }
}
