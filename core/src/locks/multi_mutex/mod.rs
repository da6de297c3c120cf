//! The public multi-mutex: several mutexes acquired as one, all or none. The steps are in `attempt.rs`.

mod attempt;
mod rival;
mod round;
mod speculation;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use uuid::Uuid;

use crate::context::{Context, SharedContext};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::acquire;
use crate::locks::guard::Guard;
use crate::locks::held::acquirer::Acquirer;
use crate::locks::labels::{Labels, keep_error};
use crate::locks::owner::role::Requester;
use crate::locks::queue::node_name::{self, Scheme};
use crate::locks::why::Wanted;
use crate::metrics::Kind;
use crate::op::{CallOptions, Op, Retry};
use crate::path::ZnodePath;
use crate::session::sequential_bytes;
use crate::stats::{Call, Meters, WaitStats};
use crate::util::debug::debug_fields;

use attempt::{MultiLockAttempt, Request};

/// Several mutexes acquired as one. Made by [`Client::multi_mutex`](crate::Client::multi_mutex), without any request.
///
/// Its guard holds all of them, and is lost when one of them is. Fence each resource with [the token of its own
/// path](Guard::token_of). On each path it excludes every [`Mutex`](crate::Mutex) at that path.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]).acquire().await?;
/// println!("moving money with the tokens {} and {}", both.token_of("/accounts/7")?, both.token_of("/accounts/12")?);
/// both.release().await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct MultiMutex {
    context: SharedContext,
    paths: Result<Vec<ZnodePath>>,
    scheme: Option<Scheme>,
    labels: Labels,
    requester: Requester,
    meters: Arc<Meters>,
}

debug_fields!(MultiMutex, paths);

impl MultiMutex {
    pub(crate) fn new(context: SharedContext, paths: Result<Vec<ZnodePath>>) -> MultiMutex {
        let paths = paths.and_then(|mut paths| {
            paths.sort_unstable();
            paths.dedup();
            let no_paths = || Error::invalid_argument("paths", "[]", "must name at least one lock");
            if paths.is_empty() { Err(no_paths()) } else { Ok(paths) }
        });
        let meters = Meters::new(context.instruments(Kind::MultiMutex));
        MultiMutex {
            context,
            paths,
            scheme: None,
            labels: Labels::default(),
            requester: Requester::default(),
            meters,
        }
    }

    /// Sets the naming scheme of the nodes that it creates. Default [`Scheme::Curator`].
    ///
    /// # Examples
    /// ```no_run
    /// # use zkcoord::Scheme;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]).scheme(Scheme::Kazoo);
    /// let guard = both.acquire().await?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn scheme(mut self, scheme: Scheme) -> MultiMutex {
        self.scheme = Some(scheme);
        self
    }

    /// Sets the text that others see in its nodes, as for [`Mutex::identity`](crate::Mutex::identity).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]).identity("deploy 4711");
    /// # }
    /// ```
    #[must_use]
    pub fn identity(mut self, identity: impl Into<String>) -> MultiMutex {
        keep_error(&mut self.paths, self.labels.set_identity(identity.into()));
        self
    }

    /// Sets its label in metrics, as for [`Mutex::name`](crate::Mutex::name).
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]).name("report");
    /// # }
    /// ```
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> MultiMutex {
        let renamed = self.context.renamed(&self.meters.instruments, &name.into());
        keep_error(&mut self.paths, renamed.map(|instruments| self.meters = Meters::new(instruments)));
        self
    }

    /// Names the thread or task that asks. See [`Mutex::asked_by`](crate::Mutex::asked_by).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]).asked_by(zkcoord::thread_owner());
    /// let guard = both.acquire().wait()?;
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn asked_by(mut self, owner: u64) -> MultiMutex {
        self.requester.asker = Some(owner);
        self
    }

    /// Names the thread or task that asks, and declares that it will hold the locks until the release. See
    /// [`Mutex::owned_by`](crate::Mutex::owned_by).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.multi_mutex(["/accounts/7", "/accounts/12"]).owned_by(7).acquire().await?;
    /// let error = client.mutex("/accounts/7").owned_by(7).acquire().await.unwrap_err();
    /// assert_eq!(error.code(), zkcoord::ErrorCode::WouldDeadlock);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn owned_by(mut self, owner: u64) -> MultiMutex {
        self.requester.owner = Some(owner);
        self
    }

    /// Returns the locks' directories, sorted and without duplicates, below the client's chroot.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if a path is invalid or there is none, `FORKED` in a child of fork(). Every operation then fails with
    /// the same error.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// assert_eq!(client.multi_mutex(["/b", "/a", "/b"]).paths()?, ["/a", "/b"]);
    /// # Ok(()) }
    /// ```
    pub fn paths(&self) -> Result<Vec<&str>> {
        let (_, paths) = self.parts()?;
        Ok(paths.iter().map(ZnodePath::as_str).collect())
    }

    /// Waits until all the locks are acquired. If it fails, it holds none of them. Free locks are acquired together, in a few
    /// round trips.
    ///
    /// # Errors
    /// As for [`Mutex::acquire`](crate::Mutex::acquire).
    ///
    /// # Cancel safety
    /// As for [`Mutex::acquire`](crate::Mutex::acquire).
    ///
    /// # Examples
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]);
    /// let guard = both.acquire().timeout(Duration::from_secs(5)).await?;
    /// guard.create("/transfers/1", "7 to 12").await?; // only if both locks are still held
    /// # Ok(()) }
    /// ```
    #[track_caller]
    pub fn acquire(&self) -> Op<Guard> {
        let waits_at = Arc::default();
        Op::attempt(|| {
            let (context, paths) = self.parts()?;
            self.check_size(context, paths)?;
            Ok(acquire::acquire(
                context,
                Call::new(&self.meters, &PathList(paths)),
                Some(Acquirer::current()),
                self.attempt(context, paths, &waits_at),
            ))
        })
        .recorded(&self.context, self.wanted(&waits_at), |guard| Some(guard))
    }

    /// Acquires all the locks if all are free. Returns `None` if one is not. It takes the first path alone, so that one of two
    /// simultaneous tries wins, and then the others together.
    ///
    /// # Errors
    /// As for [`Mutex::try_acquire`](crate::Mutex::try_acquire).
    ///
    /// # Cancel safety
    /// As for [`Mutex::acquire`](crate::Mutex::acquire).
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]);
    /// if both.try_acquire().await?.is_none() {
    ///     println!("one of the accounts is in use");
    /// }
    /// # Ok(()) }
    /// ```
    #[track_caller]
    pub fn try_acquire(&self) -> Op<Option<Guard>> {
        let waits_at = Arc::default();
        Op::attempt(|| {
            let (context, paths) = self.parts()?;
            self.check_size(context, paths)?;
            Ok(acquire::try_acquire(
                context,
                Call::new(&self.meters, &PathList(paths)),
                Some(Acquirer::current()),
                self.attempt(context, paths, &waits_at),
            ))
        })
        .recorded(&self.context, self.wanted(&waits_at), |guard| Some(guard.as_ref()?))
    }

    /// Returns how long this handle and its clones waited for the locks and held them. Costs no round trip.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let both = client.multi_mutex(["/accounts/7", "/accounts/12"]);
    /// both.acquire().await?.release().await?;
    /// println!("99 % of the waits took at most {:?}", both.stats().p99);
    /// # Ok(()) }
    /// ```
    pub fn stats(&self) -> WaitStats {
        self.meters.stats()
    }

    /// Fails early if the paths exceed `max_ephemeral_bytes`, so that an attempt that cannot succeed does not block others
    /// meanwhile.
    fn check_size(&self, context: &Context, paths: &[ZnodePath]) -> Result<()> {
        let name = node_name::prefix(Uuid::nil(), self.scheme.unwrap_or_default(), node_name::Kind::Mutex);
        let bytes: usize = paths.iter().map(|path| sequential_bytes(context.options(), path, &name)).sum();
        let (count, max) = (paths.len(), context.options().max_ephemeral_bytes);
        if bytes > max {
            let message = format!(
                "{count} locks need {bytes} bytes of ephemeral paths, but max_ephemeral_bytes is {max}; lock fewer paths at once"
            );
            return Err(Error::new(ErrorCode::Quota, message));
        }
        Ok(())
    }

    fn attempt(
        &self,
        context: &Arc<Context>,
        paths: &[ZnodePath],
        waits_at: &Arc<AtomicUsize>,
    ) -> impl FnOnce(Retry, CallOptions) -> MultiLockAttempt + use<> {
        let (scheme, requester, identity) = (self.scheme, self.requester, self.labels.identity(context));
        let request = Request {
            context: context.clone(),
            paths: paths.to_vec(),
            scheme,
            identity,
            requester,
            waits_at: waits_at.clone(),
        };
        move |retry, options| MultiLockAttempt::new(request, retry, options)
    }

    fn wanted(&self, waits_at: &Arc<AtomicUsize>) -> Option<Wanted> {
        let paths = self.paths.as_deref().ok()?;
        Some(Wanted { paths: paths.into(), waits_at: Some(waits_at.clone()), permits: (1, 1), warns: true })
    }

    fn parts(&self) -> Result<(&Arc<Context>, &[ZnodePath])> {
        Ok((self.context.get()?, self.paths.as_deref().map_err(Clone::clone)?))
    }
}

/// Shows the first few paths, separated by commas.
struct PathList<'a>(&'a [ZnodePath]);

impl fmt::Display for PathList<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (shown, rest) = self.0.split_at(self.0.len().min(5));
        f.write_str(&shown.iter().map(ZnodePath::as_str).collect::<Vec<_>>().join(", "))?;
        if rest.is_empty() { Ok(()) } else { write!(f, " and {} more", rest.len()) }
    }
}
