//! An attack on a lock that stays with its client while nobody else wants it: clients with `linger` and without it, in this process and in
//! others, and Curator or kazoo, want the same lock now and then. Meanwhile connections break, clients are cut off until their sessions
//! have ended, processes are killed, and somebody asks for the lock.
//!
//! Two never hold the lock at once, tokens grow from node to node, nobody waits forever, and nothing is left behind.
//! `ZKCOORD_TEST_LINGER_S` sets the length in seconds, `ZKCOORD_TEST_SEED` the seed.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use fastrand::Rng;
use zkcoord::{Client, Guard};
use zkcoord_testkit::{Proxy, shared};

use crate::support::peer::{ExclusionFolder, Peer};
use crate::support::{Sandbox, TIMEOUT, program, seed, setting};

/// Long enough that a holder, once it has looked at its lock, proves that it is alone before the session can end.
const SESSION: Duration = Duration::from_secs(8);

/// Longer than the attack.
const LINGER: Duration = Duration::from_secs(3600);

/// For how long the clients in this process let the lock stay with them.
const CLIENTS: [Duration; 4] = [LINGER, LINGER, Duration::from_millis(20), Duration::ZERO];

/// A program that wants the lock, connected to the given servers, and its name for that kind of lock.
type Program = (fn(&str) -> Peer, &'static str);

const OURS: Program = (|hosts| Peer::start(program("contender").arg(hosts)), "linger");

#[test]
#[ignore = "long"]
fn a_lock_that_lingers_has_one_holder_beside_curator() {
    attack((Peer::curator, "mutex"));
}

#[test]
fn a_lock_that_lingers_has_one_holder_beside_kazoo() {
    attack((Peer::kazoo, "bilingual"));
}

fn attack(theirs: Program) {
    let seed = seed();
    let sandbox = Sandbox::new();
    let path = sandbox.path("/lock");
    sandbox.observer.create_all(&path).unwrap();
    let proxies = CLIENTS.map(|_| sandbox.proxy());
    let programs = [OURS, theirs].map(|program| (program, program.0(&shared().hosts())));
    let end = Instant::now() + Duration::from_secs(setting("ZKCOORD_TEST_LINGER_S", 4));
    let attack = Attack {
        sandbox,
        path,
        exclusion: ExclusionFolder::new(),
        end,
        last: Mutex::default(),
        stayed: AtomicU32::new(0),
        kills: AtomicU32::new(0),
    };
    thread::scope(|scope| {
        let (attack, random) = (&attack, |number| Rng::with_seed(seed + number as u64));
        for (number, (linger, proxy)) in CLIENTS.into_iter().zip(&proxies).enumerate() {
            scope.spawn(move || attack.contend(number, linger, proxy, random(number)));
        }
        for (number, (program, peer)) in programs.into_iter().enumerate() {
            scope.spawn(move || attack.command(program, peer, random(10 + number)));
        }
        attack.strike(&proxies, random(20));
    });
    attack.sandbox.await_children("/lock", 0);
    eprintln!("seed {seed}: {}", attack.check());
}

struct Attack {
    sandbox: Sandbox,
    /// The full path of the lock.
    path: String,
    exclusion: ExclusionFolder,
    end: Instant,
    /// The token and the node of the last guard of the clients in this process.
    last: Mutex<(u64, String)>,
    /// The number of guards that took the lock which had stayed with their client.
    stayed: AtomicU32,
    kills: AtomicU32,
}

impl Attack {
    fn is_over(&self) -> bool {
        Instant::now() >= self.end
    }

    /// Lets others find the lock free, whatever the speed of the machine, after a contender has acquired it since `start`.
    fn pause(start: Instant, random: &mut Rng) {
        let pause = (start.elapsed() + Duration::from_millis(5)).mul_f64(random.f64() * 8.0);
        thread::sleep(pause.min(Duration::from_secs(1)));
    }

    /// Acquires the lock several times in a row, pauses, and begins again. The client is dropped without a close.
    fn contend(&self, number: usize, linger: Duration, proxy: &Proxy, mut random: Rng) {
        let hosts = format!("{}{}", proxy.address(), self.sandbox.root);
        let client = Client::builder(hosts).session_timeout(SESSION).connect().wait().unwrap();
        let mutex = client.mutex("/lock").scheme(zkcoord::Scheme::Curator).linger(linger);
        while !self.is_over() {
            let start = Instant::now();
            for _ in 0..random.u8(1..10) {
                let guard = mutex.acquire().timeout(TIMEOUT).wait().unwrap();
                // The connection may break at any moment.
                if guard.is_held() {
                    self.note_token(&guard);
                    let name = guard.node().rsplit('/').next().unwrap();
                    self.exclusion.hold_exclusively(&format!("ours-{number}"), name);
                }
            }
            Attack::pause(start, &mut random);
        }
    }

    /// Requires that tokens grow, except while the lock stays with one client.
    fn note_token(&self, guard: &Guard) {
        let next = (guard.token(), guard.node().to_owned());
        let mut last = self.last.lock().unwrap();
        if *last == next {
            self.stayed.fetch_add(1, Ordering::Relaxed);
        } else {
            assert!(next.0 > last.0, "{next:?} came after {last:?}");
        }
        *last = next;
    }

    /// Lets one process after the other contend in the same way, and kills each after some seconds, whatever it does then.
    fn command(&self, (start, kind): Program, mut peer: Peer, mut random: Rng) {
        loop {
            let session = peer.session();
            let killed = self.end.min(Instant::now() + Duration::from_millis(random.u64(1000..8000)));
            while Instant::now() < killed {
                let start = Instant::now();
                self.send(&mut peer, kind, random.u8(1..5));
                assert_eq!(peer.answer(), "ok");
                Attack::pause(start, &mut random);
            }
            self.send(&mut peer, kind, 100);
            thread::sleep(Duration::from_millis(random.u64(..50)));
            peer.kill();
            self.end_session(session);
            self.kills.fetch_add(1, Ordering::Relaxed);
            if self.is_over() {
                return;
            }
            peer = start(&shared().hosts());
        }
    }

    fn send(&self, peer: &mut Peer, kind: &str, rounds: u8) {
        peer.send(&format!("contend {kind} {} {rounds} {}", self.path, self.exclusion.folder().display()));
    }

    /// Ends the session of a killed process, as the server does later. If the process held the lock, its proof is removed before.
    fn end_session(&self, session: i64) {
        let proof = self.exclusion.folder().join("exclusive");
        // In this order: a proof that another holder has left until now is removed by that one.
        if proof.exists() && self.holder() == Some(session) {
            drop(std::fs::remove_file(proof));
        }
        shared().expire(session).unwrap();
    }

    /// The session that the first node in the queue belongs to.
    fn holder(&self) -> Option<i64> {
        let names = self.sandbox.children("/lock");
        let first = names.iter().min_by_key(|name| name[name.len() - 10..].to_owned())?;
        let stat = self.sandbox.observer.exists(&format!("{}/{first}", self.path)).unwrap()?;
        Some(stat.ephemeral_owner)
    }

    /// Breaks connections, and asks for the lock.
    fn strike(&self, proxies: &[Proxy], mut random: Rng) {
        let client = self.sandbox.client();
        while !self.is_over() {
            thread::sleep(Duration::from_millis(random.u64(10..200)));
            let proxy = random.choice(proxies).unwrap();
            let break_off = [Proxy::refuse, Proxy::stall][random.usize(..2)];
            match random.u8(..40) {
                0..10 => proxy.cut(),
                10..16 => proxy.reset(),
                16 => {
                    break_off(proxy, true);
                    let rest = self.end.saturating_duration_since(Instant::now());
                    thread::sleep(SESSION.mul_f64(random.f64() * 1.5).min(rest));
                    break_off(proxy, false);
                }
                _ => {
                    for name in self.sandbox.children("/lock") {
                        client.request_revoke(format!("/lock/{name}")).timeout(TIMEOUT).wait().unwrap();
                    }
                }
            }
        }
    }

    /// Requires that the numbers of the holders' nodes grow, except while the lock stays with one client. Returns the figures.
    fn check(&self) -> String {
        let journal = self.exclusion.journal();
        for (last, next) in journal.iter().zip(journal.iter().skip(1)) {
            let stays = (&last.holder, last.sequence) == (&next.holder, next.sequence);
            assert!(stays || last.sequence < next.sequence, "{next:?} came after {last:?}");
        }
        let by = |holder: &str| journal.iter().filter(|entry| entry.holder.starts_with(holder)).count();
        let (ours, in_other_processes) = (by("ours"), by("zkcoord"));
        let [stayed, kills] = [&self.stayed, &self.kills].map(|count| count.load(Ordering::Relaxed));
        format!(
            "{ours} times held in this process, {stayed} of them by a client with which the lock had stayed, \
             {in_other_processes} times in others, {} times by the other library; {kills} processes killed",
            journal.len() - ours - in_other_processes
        )
    }
}
