//! The core's `Client`, method by method.

use std::sync::atomic::{AtomicBool, Ordering};

use napi::bindgen_prelude::{BigInt, Env, i64n};
use napi_derive::napi;
use zkcoord::{Depth, OnUnreachable};

use crate::access::Access;
use crate::counter::{Counter, CounterOptions};
use crate::election::Election;
use crate::error::Outcome;
use crate::event::{Subscriber, Subscription};
use crate::exit::close_at_exit;
use crate::group::Group;
use crate::inspect::{NamedQueue, ObjectInfo, Queue};
use crate::labels::{Labels, labelled, with_scheme};
use crate::lock::{Kind, Lock, RwLock};
use crate::metrics::Metric;
use crate::miss_guard::{MissGuard, MissGuardOptions};
use crate::once::{Once, OnceOptions};
use crate::promise::{Pending, milliseconds};
use crate::rate_limiter::RateLimiter;
use crate::run_loop::within;
use crate::shards::Shards;
use crate::striped_counter::StripedCounter;
use crate::sweep::{self, SweepOptions};
use crate::value::Value;
use crate::window_counter::WindowCounter;

/// A connected client.
#[napi]
pub struct Client(zkcoord::Client);

impl Client {
    /// Called on the JavaScript thread.
    pub(crate) fn new(client: zkcoord::Client) -> Client {
        close_at_exit(&client);
        Client(client)
    }
}

/// Fails at once if a handle has an invalid path or option, which the core would report only with its first operation.
fn checked<T>(handle: T, path: fn(&T) -> zkcoord::Result<&str>) -> zkcoord::Result<T> {
    path(&handle)?;
    Ok(handle)
}

#[napi]
impl Client {
    /// Core's `Client::session_id`.
    #[napi(getter, catch_unwind, ts_return_type = "Outcome<bigint>")]
    pub fn session_id(&self) -> Outcome<i64n> {
        Outcome(self.0.session_id().map(i64n))
    }

    /// Core's `Client::session_timeout`, in milliseconds.
    #[napi(getter, catch_unwind, ts_return_type = "Outcome<number>")]
    pub fn session_timeout(&self) -> Outcome<f64> {
        Outcome(self.0.session_timeout().map(|time| time.as_secs_f64() * 1000.0))
    }

    /// Core's `Client::state`, by its name.
    #[napi(getter, catch_unwind, ts_return_type = "Outcome<State>")]
    pub fn state(&self) -> Outcome<&'static str> {
        Outcome(self.0.state().map(zkcoord::State::name))
    }

    /// Core's `Client::metrics`.
    #[napi(catch_unwind, ts_return_type = "Outcome<Metric[]>")]
    pub fn metrics(&self) -> Outcome<Vec<Metric>> {
        Outcome(self.0.metrics().map(|all| all.metrics.into_iter().map(Metric::from).collect()))
    }

    /// Core's `Client::metrics_text`.
    #[napi(catch_unwind, ts_return_type = "Outcome<string>")]
    pub fn metrics_text(&self) -> Outcome<String> {
        Outcome(self.0.metrics_text())
    }

    /// Core's `Client::on_state`, with the names of the states.
    #[napi(catch_unwind, ts_return_type = "Outcome<Subscription>")]
    pub fn on_state(&self, env: &Env, listener: u32) -> napi::Result<Outcome<Subscription>> {
        let listener = Subscriber::new(env, listener)?;
        let subscription = self.0.on_state(move |state| _ = listener.notify(state.name()));
        Ok(Outcome(subscription.map(Subscription::from)))
    }

    /// Core's `Client::mutex`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Lock>")]
    pub fn mutex(
        &self,
        path: String,
        scheme: Option<String>,
        handoff: u32,
        linger: f64,
        labels: Labels,
    ) -> Outcome<Lock> {
        Outcome::attempt(|| {
            let mutex = with_scheme!(labelled!(self.0.mutex(path), labels), scheme);
            let mutex = mutex.handoff(handoff).linger(milliseconds(linger));
            checked(mutex, zkcoord::Mutex::path).map(Kind::Mutex).map(Lock)
        })
    }

    /// Core's `Client::reentrant_mutex`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Lock>")]
    pub fn reentrant_mutex(&self, path: String, scheme: Option<String>, labels: Labels) -> Outcome<Lock> {
        Outcome::attempt(|| {
            let mutex = with_scheme!(labelled!(self.0.reentrant_mutex(path), labels), scheme);
            checked(mutex, zkcoord::ReentrantMutex::path).map(Kind::Reentrant).map(Lock)
        })
    }

    /// Core's `Client::rw_lock`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<RwLock>")]
    pub fn rw_lock(&self, path: String, scheme: Option<String>, labels: Labels) -> Outcome<RwLock> {
        Outcome::attempt(|| {
            let lock = with_scheme!(labelled!(self.0.rw_lock(path), labels), scheme);
            lock.read().path()?;
            Ok(RwLock(lock))
        })
    }

    /// Core's `Client::multi_mutex`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Lock>")]
    pub fn multi_mutex(&self, paths: Vec<String>, scheme: Option<String>, labels: Labels) -> Outcome<Lock> {
        Outcome::attempt(|| {
            let mutex = with_scheme!(labelled!(self.0.multi_mutex(paths), labels), scheme);
            mutex.paths()?;
            Ok(Lock(Kind::Multi(mutex)))
        })
    }

    /// Core's `Client::semaphore`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Lock>")]
    pub fn semaphore(&self, path: String, permits: u32, labels: Labels) -> Outcome<Lock> {
        Outcome::attempt(|| {
            let semaphore = labelled!(self.0.semaphore(path, permits as usize), labels);
            checked(semaphore, zkcoord::Semaphore::path).map(Kind::Semaphore).map(Lock)
        })
    }

    /// Core's `Client::request_revoke`.
    #[napi(catch_unwind, ts_return_type = "Pending<boolean>")]
    pub fn request_revoke(&self, node: String, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.request_revoke(node), timeout, |exists| exists)
    }

    /// Core's `Client::access`.
    #[napi(catch_unwind, ts_return_type = "Pending<Access>")]
    pub fn access(&self, path: String, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.access(path), timeout, Access::from)
    }

    /// Core's `Client::inspect_queues`.
    #[napi(catch_unwind, ts_return_type = "Pending<NamedQueue[]>")]
    pub fn inspect_queues(&self, path: String, timeout: Option<f64>) -> Pending {
        let named = |(name, queue)| NamedQueue { name, queue: Queue::from(queue) };
        Pending::new(self.0.inspect_queues(path), timeout, move |queues| {
            queues.into_iter().map(named).collect::<Vec<_>>()
        })
    }

    /// Core's `Client::sweep`. The result is JSON.
    #[napi(catch_unwind, ts_return_type = "Pending<string>")]
    pub fn sweep(
        &self,
        env: &Env,
        path: String,
        options: SweepOptions,
        timeout: Option<f64>,
    ) -> napi::Result<Pending> {
        Ok(Pending::new(self.0.sweep(path, options.into_core(env)?), timeout, sweep::to_json))
    }

    /// Core's `Client::inspect_all`.
    #[napi(catch_unwind, ts_return_type = "Pending<ObjectInfo[]>")]
    pub fn inspect_all(&self, path: String, recursive: bool, timeout: Option<f64>) -> Pending {
        let depth = if recursive { Depth::All } else { Depth::Children };
        Pending::new(self.0.inspect_all(path, depth), timeout, |objects| {
            objects.into_iter().map(ObjectInfo::from).collect::<Vec<_>>()
        })
    }

    /// Core's `Client::counter`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Counter>")]
    pub fn counter(&self, path: String, options: CounterOptions, name: Option<String>) -> Outcome<Counter> {
        Outcome::attempt(|| {
            let counter =
                options.apply(name.into_iter().fold(self.0.counter(path), zkcoord::Counter::name))?;
            checked(counter, zkcoord::Counter::path).map(Counter)
        })
    }

    /// Core's `Client::value`; fails at once if the path is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Value>")]
    pub fn value(&self, path: String) -> Outcome<Value> {
        Outcome(checked(self.0.value(path), zkcoord::Value::path).map(Value))
    }

    /// Core's `Client::striped_counter`; fails at once if the path is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<StripedCounter>")]
    pub fn striped_counter(
        &self,
        path: String,
        flush_interval: f64,
        name: Option<String>,
    ) -> Outcome<StripedCounter> {
        let counter = self.0.striped_counter(path).flush_interval(milliseconds(flush_interval));
        let counter = name.into_iter().fold(counter, zkcoord::StripedCounter::name);
        Outcome(checked(counter, zkcoord::StripedCounter::path).map(StripedCounter))
    }

    /// Core's `Client::window_counter`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<WindowCounter>")]
    pub fn window_counter(
        &self,
        path: String,
        window: f64,
        buckets: u32,
        max: Option<BigInt>,
        name: Option<String>,
    ) -> Outcome<WindowCounter> {
        let counter = self.0.window_counter(path, milliseconds(window), buckets);
        let counter = max.iter().fold(counter, |counter, max| counter.max(max.get_u64().1));
        let counter = name.into_iter().fold(counter, zkcoord::WindowCounter::name);
        Outcome(checked(counter, zkcoord::WindowCounter::path).map(WindowCounter))
    }

    /// Core's `Client::rate_limiter`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<RateLimiter>")]
    pub fn rate_limiter(
        &self,
        path: String,
        permits: Option<f64>,
        per: f64,
        burst: Option<u32>,
        on_unreachable: String,
        name: Option<String>,
    ) -> Outcome<RateLimiter> {
        Outcome::attempt(|| {
            let choice = OnUnreachable::from_name(&on_unreachable)?;
            let limiter = self.0.rate_limiter(path, 1, milliseconds(per)).permits(permits.unwrap_or(100.0));
            let limiter = if permits.is_some() { limiter } else { limiter.without_numbers() };
            let mut limiter =
                name.into_iter().fold(limiter, zkcoord::RateLimiter::name).on_unreachable(choice);
            if let Some(burst) = burst {
                limiter = limiter.burst(u64::from(burst));
            }
            checked(limiter, zkcoord::RateLimiter::path).map(RateLimiter)
        })
    }

    /// Core's `Client::miss_guard`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<MissGuard>")]
    pub fn miss_guard(
        &self,
        path: String,
        options: MissGuardOptions,
        name: Option<String>,
    ) -> Outcome<MissGuard> {
        Outcome::attempt(|| {
            let guard =
                options.apply(name.into_iter().fold(self.0.miss_guard(path), zkcoord::MissGuard::name))?;
            checked(guard, zkcoord::MissGuard::path).map(MissGuard)
        })
    }

    /// Core's `Client::once`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Once>")]
    pub fn once(&self, path: String, options: OnceOptions, name: Option<String>) -> Outcome<Once> {
        let job = options.apply(name.into_iter().fold(self.0.once(path), zkcoord::Once::name));
        Outcome(checked(job, zkcoord::Once::path).map(Once))
    }

    /// Core's `Client::group`; fails at once if the path is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Group>")]
    pub fn group(&self, path: String) -> Outcome<Group> {
        Outcome(checked(self.0.group(path), zkcoord::Group::path).map(Group))
    }

    /// Core's `Client::election`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Election>")]
    pub fn election(&self, path: String, scheme: Option<String>, labels: Labels) -> Outcome<Election> {
        Outcome::attempt(|| {
            let election = with_scheme!(labelled!(self.0.election(path), labels), scheme);
            checked(election, zkcoord::Election::path).map(Election)
        })
    }

    /// Core's `Client::shards`; fails at once if an argument is invalid.
    #[napi(catch_unwind, ts_return_type = "Outcome<Shards>")]
    pub fn shards(&self, path: String, count: u32, labels: Labels) -> Outcome<Shards> {
        let shards = labelled!(self.0.shards(path, count), labels);
        Outcome(checked(shards, zkcoord::Shards::path).map(Shards))
    }

    /// Core's `Client::close_as`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn close(&self, callers: Vec<f64>, timeout: Option<f64>) -> Pending {
        let mut closer = within(callers, zkcoord::Closer::current);
        closer.follows_signal = HAS_STOP_SIGNAL.load(Ordering::Relaxed);
        Pending::new(self.0.close_as(closer), timeout, |()| ())
    }
}

/// Shared by all threads, because only the main thread gets signals.
static HAS_STOP_SIGNAL: AtomicBool = AtomicBool::new(false);

/// Records that the process has had SIGTERM or SIGINT, for every later close.
#[napi]
pub fn note_stop_signal() {
    HAS_STOP_SIGNAL.store(true, Ordering::Relaxed);
}
