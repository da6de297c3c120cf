//! zkcoord, used as a program would use it: blocking calls on threads, awaited calls in tasks.

use std::future::Future;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use zkcoord::{Client, Counter, Guard, Lookup, Mutex, Op, RateLimiter};

use super::{Contestant, MULTI_PATHS, POOL_PERMITS, SEMAPHORE_PERMITS, paths};
use crate::Result;
use crate::job::{Job, Score};
use crate::laps::{self, Laps};

/// The number of times in a row that a mutex with `handoff` may be handed over inside the process.
const HAND_OVERS: u32 = 1000;

/// The time for which a mutex with `linger` may stay with its client, longer than a slice.
const LINGER: Duration = Duration::from_secs(60);

/// The limiter's permits per second, more than any contestant acquires.
const PERMITS: u64 = 1_000_000;

/// The period of each user's limit, and the window of each user's count.
const HOUR: Duration = Duration::from_secs(3600);

/// The period of a service's limits. So few permits become free each second that no client reserves any in advance.
const DAY: Duration = Duration::from_secs(86_400);

/// The number of tasks that share the work if there are more mutexes.
const MUTEX_TASKS: usize = 1000;

/// The timeout of each call of a service.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Ours {
    client: Client,
    /// Further clients, for the jobs in which each task has its own.
    clients: Vec<Client>,
    /// The user's runtime for the tasks. zkcoord has a runtime of its own.
    runtime: tokio::runtime::Runtime,
    hosts: String,
}

impl Ours {
    pub(crate) fn connect(hosts: &str) -> Result<Ours> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        // Room for 100,000 mutexes. They would harm the server only if the session ended while they are held, and it is thrown away.
        let client = Client::builder(hosts).max_ephemeral_bytes(32 << 20).connect().wait()?;
        Ok(Ours { client, clients: Vec::new(), runtime, hosts: hosts.into() })
    }

    /// Connects as many further clients as the job needs.
    fn connect_clients(&mut self, count: usize) -> Result<()> {
        let missing = (self.clients.len()..count).map(|_| Client::connect(&self.hosts));
        self.clients.extend(self.runtime.block_on(try_join_all(missing))?);
        Ok(())
    }

    fn tasks<F>(&self, job: &Job, member: impl Fn(usize, Laps) -> F) -> Result<Score>
    where
        F: Future<Output = Result<Laps>> + Send + 'static,
    {
        self.runtime.block_on(laps::tasks(job, job.crew, member))
    }
}

impl Contestant for Ours {
    fn run(&mut self, job: &Job) -> Result<Score> {
        if job.verb == "lock-clients" {
            self.connect_clients(job.crew)?;
        }
        let mutex = || self.client.mutex(&job.path);
        let own_mutex = |number| self.client.mutex(format!("{}/{number}", job.path));
        let counter = || self.client.counter(&job.path);
        let limiter = || self.client.rate_limiter(&job.path, PERMITS, Duration::from_secs(1));
        match job.verb.as_str() {
            "lock" => laps::threads(job, |_, laps| {
                let mutex = mutex();
                acquire_on_a_thread(|| mutex.acquire(), laps)
            }),
            "lock-linger" => laps::threads(job, |_, laps| {
                let mutex = mutex().linger(LINGER);
                acquire_on_a_thread(|| mutex.acquire(), laps)
            }),
            "read" => laps::threads(job, |_, laps| {
                let lock = self.client.rw_lock(&job.path);
                acquire_on_a_thread(|| lock.read().acquire(), laps)
            }),
            "semaphore" => laps::threads(job, |_, laps| {
                let semaphore = self.client.semaphore(&job.path, SEMAPHORE_PERMITS);
                acquire_on_a_thread(|| semaphore.acquire(1), laps)
            }),
            "pool" => self.tasks(job, |_, laps| {
                let semaphore = self.client.semaphore(&job.path, POOL_PERMITS);
                acquire_in_a_task(move || semaphore.acquire(1), laps)
            }),
            "multi" => laps::threads(job, |_, laps| {
                let locks = self.client.multi_mutex((0..MULTI_PATHS).map(|n| format!("{}/{n}", job.path)));
                acquire_on_a_thread(|| locks.acquire(), laps)
            }),
            "lock-drop" => laps::threads(job, |_, laps| lock_and_drop(&mutex(), laps)),
            "lock-tasks" => self.tasks(job, |_, laps| lock_in_a_task(mutex(), laps)),
            "locks-in-turn" => {
                let count = job.crew.min(MUTEX_TASKS);
                let paths =
                    |first| (first..job.crew).step_by(count).map(|n| format!("{}/{n}", job.path)).collect();
                self.runtime.block_on(laps::tasks(job, count, |n, laps| {
                    lock_in_turn(self.client.clone(), paths(n), laps.ops_per_lap(job.crew / count))
                }))
            }
            "lock-clients" => {
                self.tasks(job, |number, laps| lock_in_a_task(self.clients[number].mutex(&job.path), laps))
            }
            "lock-handoff" => self.tasks(job, |_, laps| lock_in_a_task(mutex().handoff(HAND_OVERS), laps)),
            "locks-tasks" => self.tasks(job, |number, laps| lock_in_a_task(own_mutex(number), laps)),
            "add" => laps::threads(job, |_, laps| add_on_a_thread(&counter(), laps)),
            "random-add" => laps::at_random(job, || Ok(counter().add(1).wait().map(drop)?)),
            "add-tasks" => self.tasks(job, |_, laps| add_in_a_task(counter(), laps)),
            "permits-tasks" => self.tasks(job, |_, laps| acquire_permits_in_a_task(limiter(), laps)),
            "keys" => laps::threads(job, |_, laps| run_keys(&self.client, job, laps)),
            verb if verb.starts_with("limit-") => {
                laps::threads(job, |_, laps| get_permits_with_pauses(&self.client, job, laps))
            }
            verb @ "service-local" => {
                self.tasks(job, |_, laps| serve_key(self.client.clone(), verb.into(), job.path.clone(), laps))
            }
            verb if verb.starts_with("service-") => self.tasks(job, |number, laps| {
                serve_key(self.client.clone(), verb.into(), format!("{}/{number}", job.path), laps)
            }),
            verb if verb.starts_with("one-") => {
                laps::threads(job, |_, laps| call_once(&self.client, job, laps))
            }
            _ => laps::threads(job, |_, mut laps| {
                while let Some(start) = laps.start() {
                    use_next_path(&self.client, job)?;
                    laps.end(start);
                }
                Ok(laps)
            }),
        }
    }
}

/// Times one call, without its release.
fn call_once(client: &Client, job: &Job, mut laps: Laps) -> Result<Laps> {
    let (path, start) = (&job.path, Instant::now());
    let guard = match job.verb.as_str() {
        "one-lock" => client.mutex(path).acquire().wait().map(Some),
        "one-semaphore" => client.semaphore(path, SEMAPHORE_PERMITS).acquire(1).wait().map(Some),
        "one-add" => client.counter(path).add(1).wait().map(|_| None),
        "one-check" => client.rate_limiter(path, 100, HOUR).check(1).wait().map(|_| None),
        verb => return Err(format!("ours does not {verb}").into()),
    };
    laps.end(start);
    if let Some(guard) = guard? {
        guard.release().wait()?;
    }
    Ok(laps)
}

/// Runs a job with one key after the other, unless another process does.
fn run_keys(client: &Client, job: &Job, mut laps: Laps) -> Result<Laps> {
    let mut key = 0;
    while let Some(start) = laps.start() {
        if let Ok(run) = client.once(&job.path).key(key.to_string()).begin().wait()? {
            run.succeed().wait()?;
        }
        laps.end(start);
        key += 1;
    }
    Ok(laps)
}

/// Gets one permit of a limiter in each lap, with a pause before each call.
fn get_permits_with_pauses(client: &Client, job: &Job, mut laps: Laps) -> Result<Laps> {
    let [_, method, permits, pause] = job.verb.split('-').collect::<Vec<_>>()[..] else {
        return Err(format!("ours does not {}", job.verb).into());
    };
    let limiter = client.rate_limiter(&job.path, permits.parse::<u64>()?, Duration::from_secs(1));
    let pause = Duration::from_micros(pause.parse()?);
    let call = || {
        std::thread::sleep(pause.mul_f64(0.5 + fastrand::f64()));
        match method {
            "acquire" => limiter.acquire(1).wait().map(|_| true),
            _ => limiter.check(1).wait().map(|decision| decision.allowed),
        }
    };
    while let Some(start) = laps.start() {
        while !call()? {}
        laps.end(start);
    }
    Ok(laps)
}

/// Repeats the call of a service, each time with a new handle.
async fn serve_key(client: Client, verb: String, path: String, mut laps: Laps) -> Result<Laps> {
    let check = |permits, per| client.rate_limiter(&path, permits, per).check(1).timeout(TIMEOUT);
    while let Some(start) = laps.start() {
        match verb.as_str() {
            "service-lock" => {
                let guard = client.mutex(&path).acquire().timeout(TIMEOUT).await?;
                guard.release().timeout(TIMEOUT).await?;
            }
            "service-add" => _ = client.counter(&path).add(1).timeout(TIMEOUT).await?,
            // Only a check with the workload's decision counts.
            "service-check" => while !check(100_000, DAY).await?.allowed {},
            "service-refuse" => while check(1, DAY).await?.allowed {},
            "service-local" => while !check(PERMITS, Duration::from_secs(1)).await?.allowed {},
            verb => return Err(format!("ours does not {verb}").into()),
        }
        laps.end(start);
    }
    Ok(laps)
}

/// Does one operation of a job that moves from path to path.
fn use_next_path(client: &Client, job: &Job) -> Result<()> {
    let path = paths::next(job);
    let key = &path[job.path.len() + 1..];
    match job.verb.as_str() {
        "lock-new" => client.mutex(path).acquire().wait()?.release().wait()?,
        "add-new" | "add-known" => _ = client.counter(path).add(1).wait()?,
        "window-new" => _ = client.window_counter(path, HOUR, 10).add(1).wait()?,
        "permit-new" => _ = client.rate_limiter(path, 100, HOUR).try_acquire(1).wait()?,
        verb @ ("load-new" | "miss-new") => match client.miss_guard(&job.path).begin(key).wait()? {
            Lookup::Load(turn) => turn.report(verb == "load-new").wait()?,
            _ => return Err("a new key is absent".into()),
        },
        "once-new" => match client.once(&job.path).key(key).begin().wait()? {
            Ok(run) => run.succeed().wait()?,
            _ => return Err("a new job has run".into()),
        },
        verb => return Err(format!("ours does not {verb}").into()),
    }
    Ok(())
}

fn acquire_on_a_thread(acquire: impl Fn() -> Op<Guard>, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        acquire().wait()?.release().wait()?;
        laps.end(start);
    }
    Ok(laps)
}

fn lock_and_drop(mutex: &Mutex, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        drop(mutex.acquire().wait()?);
        laps.end(start);
    }
    Ok(laps)
}

async fn lock_in_a_task(mutex: Mutex, laps: Laps) -> Result<Laps> {
    acquire_in_a_task(move || mutex.acquire(), laps).await
}

async fn acquire_in_a_task(acquire: impl Fn() -> Op<Guard>, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        acquire().await?.release().await?;
        laps.end(start);
    }
    Ok(laps)
}

/// Acquires and releases each of the mutexes in one lap.
async fn lock_in_turn(client: Client, paths: Vec<String>, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        for path in &paths {
            client.mutex(path).acquire().await?.release().await?;
        }
        laps.end(start);
    }
    Ok(laps)
}

fn add_on_a_thread(counter: &Counter, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        counter.add(1).wait()?;
        laps.end(start);
    }
    Ok(laps)
}

async fn add_in_a_task(counter: Counter, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        counter.add(1).await?;
        laps.end(start);
    }
    Ok(laps)
}

async fn acquire_permits_in_a_task(limiter: RateLimiter, mut laps: Laps) -> Result<Laps> {
    while let Some(start) = laps.start() {
        limiter.acquire(1).await?;
        laps.end(start);
    }
    Ok(laps)
}
