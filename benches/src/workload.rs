//! The workloads and their contestants.

use crate::goal::Goal::{self, Limit, Rate, Scale, Share, Times};
use crate::program::Program;

/// A workload, and the contestants that run it.
#[derive(Debug)]
pub(crate) struct Workload {
    /// The name in filters and files.
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) goals: &'static [Goal],
    pub(crate) kind: Kind,
    pub(crate) crew: usize,
    pub(crate) processes: usize,
    /// The contestants. The first is ours, to which the others are compared.
    pub(crate) entries: &'static [Entry],
}

impl Workload {
    /// Returns the workload's [`Limit`], if it has such a goal.
    pub(crate) fn main_goal(&self) -> Option<&'static Goal> {
        self.goals.iter().find(|goal| matches!(goal, Limit(..)))
    }

    /// Returns whether a peer runs this workload with so many threads that one operation can outlast an ordinary slice.
    pub(crate) fn needs_long_slices(&self) -> bool {
        self.crew >= 100 && self.entries.iter().any(|entry| PEERS.contains(&entry.label))
    }

    /// Returns whether each task has a counter or limiter of its own, which becomes idle between two slices.
    pub(crate) fn has_idle_keys(&self) -> bool {
        self.kind == Kind::Paths && self.crew >= 100
    }
}

/// The recipe that a workload measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// All threads or tasks contend for one mutex.
    Lock,
    /// Each thread or task has its own mutex.
    Locks,
    Add,
    /// All tasks acquire permits of one rate limiter.
    Permits,
    /// Each operation or task uses another path.
    Paths,
}

/// A contestant in a workload.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) label: &'static str,
    pub(crate) program: Program,
    pub(crate) verb: &'static str,
}

/// The label of our own entry, for which most goals are set.
pub(crate) const OURS: &str = "zkcoord";

/// The labels of the other clients of ZooKeeper, all of which zkcoord is to be ahead of.
pub(crate) const PEERS: [&str; 3] = ["Curator", "kazoo", "crate"];

/// The label of the minimal client, which sends only the requests that the recipe needs.
const LIMIT: &str = "minimal";

/// The label of one write after the other.
const SERIAL: &str = "serial write";

const fn ours(verb: &'static str) -> Entry {
    Entry { label: OURS, program: Program::Ours, verb }
}

const fn curator(verb: &'static str) -> Entry {
    Entry { label: "Curator", program: Program::Curator, verb }
}

const fn kazoo(verb: &'static str) -> Entry {
    Entry { label: "kazoo", program: Program::Kazoo, verb }
}

const fn python(verb: &'static str) -> Entry {
    Entry { label: "zkcoord, Python", program: Program::Python, verb }
}

const fn c(verb: &'static str) -> Entry {
    Entry { label: "zkcoord, C", program: Program::C, verb }
}

/// Curator behind a lock of its own process, so that its threads do not compete at the server.
const fn local_curator(verb: &'static str) -> Entry {
    Entry { label: "Curator, local lock", program: Program::Curator, verb }
}

/// The same for kazoo.
const fn local_kazoo(verb: &'static str) -> Entry {
    Entry { label: "kazoo, local lock", program: Program::Kazoo, verb }
}

const fn own_crate(verb: &'static str) -> Entry {
    Entry { label: "crate", program: Program::Crate, verb }
}

/// The limit of a recipe for the threads of one process.
const fn limit(verb: &'static str) -> Entry {
    Entry { label: LIMIT, program: Program::Limit, verb }
}

/// The limit of a recipe that several processes need each for itself.
const fn shared_limit(verb: &'static str) -> Entry {
    Entry { label: LIMIT, program: Program::Crate, verb }
}

const fn variant(label: &'static str, program: Program, verb: &'static str) -> Entry {
    Entry { label, program, verb }
}

/// A workload without goals. In the part `scale`, its title begins with the number that grows.
const fn plain(
    name: &'static str,
    title: &'static str,
    kind: Kind,
    (processes, crew): (usize, usize),
    entries: &'static [Entry],
) -> Workload {
    Workload { name, title, goals: &[], kind, crew, processes, entries }
}

const QUEUE: &[Entry] = &[ours("lock-tasks")];
const MUTEXES: &[Entry] = &[ours("locks-in-turn")];
const MULTI_MUTEXES: &[Entry] = &[ours("multi"), curator("multi"), python("multi")];
const CLIENTS: &[Entry] = &[ours("lock-clients")];

/// Tasks that contend for one mutex. With many of them this shows whether the queue's length slows down a hand-over.
const fn waiters(name: &'static str, title: &'static str, crew: usize) -> Workload {
    Workload { name, title, goals: &[], kind: Kind::Lock, crew, processes: 1, entries: QUEUE }
}

/// Threads that contend for one mutex. A hand-over costs at least one write.
const CONTENDERS: &[Entry] = &[
    ours("lock"),
    c("lock"),
    curator("lock"),
    local_curator("local-lock"),
    python("lock"),
    kazoo("lock"),
    local_kazoo("local-lock"),
    own_crate("crate-lock"),
    variant(SERIAL, Program::Limit, "write"),
    limit("hand-overs"),
    variant("minimal, threads", Program::Limit, "turns"),
];

const ONE_ADDER: &[Entry] =
    &[ours("add"), c("add"), curator("add"), python("add"), kazoo("add"), limit("writes")];

/// A mutex of zkcoord in all its languages.
const LANGUAGES: &[Entry] = &[
    ours("lock"),
    variant("zkcoord, task", Program::Ours, "lock-tasks"),
    python("lock"),
    variant("zkcoord, asyncio", Program::Asyncio, "lock"),
    variant("zkcoord, Node", Program::Node, "lock"),
    c("lock"),
    variant("Node, addon", Program::Addon, "lock"),
];

/// A counter of zkcoord in all its languages.
const COUNTER_LANGUAGES: &[Entry] = &[
    ours("add"),
    variant("zkcoord, task", Program::Ours, "add-tasks"),
    python("add"),
    variant("zkcoord, asyncio", Program::Asyncio, "add"),
    variant("zkcoord, Node", Program::Node, "add"),
    c("add"),
];

/// Locks of other libraries and stores, in the languages for which these are made.
const OTHERS: &[Entry] = &[
    ours("lock"),
    python("lock"),
    variant("zkcoord, Node", Program::Node, "lock"),
    variant("node-zookeeper-client", Program::Recipe, "lock"),
    variant("Redis, redis-py", Program::Redis, "lock"),
    variant("Redis, redlock", Program::Redlock, "lock"),
    variant("etcd", Program::Etcd, "lock"),
];

/// A lock for each order, or a counter for each user. `.ci/bench.sh goals` leaves these out: the server would delete their directories
/// during the other workloads.
const fn paths(
    name: &'static str,
    title: &'static str,
    crew: usize,
    goals: &'static [Goal],
    entries: &'static [Entry],
) -> Workload {
    Workload { name, title, goals, kind: Kind::Paths, crew, processes: 1, entries }
}

const fn counters(verb: &'static str, with_records: &'static str) -> [Entry; 6] {
    [
        ours(verb),
        curator(verb),
        python(verb),
        kazoo(verb),
        variant("minimal, record", Program::Limit, with_records),
        limit(verb),
    ]
}

const NEW_MUTEXES: &[Entry] =
    &[ours("lock-new"), curator("lock-new"), python("lock-new"), kazoo("lock-new"), limit("lock-new")];
const NEW_COUNTERS: &[Entry] = &counters("add-new", "record-new");
const KNOWN_COUNTERS: &[Entry] = &counters("add-known", "record-known");
const NEW_LIMITERS: &[Entry] = &[
    ours("permit-new"),
    python("permit-new"),
    variant("Redis, limits", Program::Redis, "permit-new"),
    limit("add-new"),
];

/// The contestants of a service, in which each call has a timeout and a new handle for its task's key. Those that only some
/// workloads have come last.
const fn service(verb: &'static str, limit_verb: &'static str) -> [Entry; 8] {
    [
        ours(verb),
        c(verb),
        variant("zkcoord, asyncio", Program::Asyncio, verb),
        variant("zkcoord, Node", Program::Node, verb),
        limit(limit_verb),
        curator(verb),
        python(verb),
        kazoo(verb),
    ]
}

const SERVICE_LOCKS: &[Entry] = &service("service-lock", "batches");
const SERVICE_ADDS: &[Entry] = &service("service-add", "own-writes");
const SERVICE_CHECKS: &[Entry] = service("service-check", "own-writes").split_at(5).0;
const SERVICE_REFUSALS: &[Entry] = service("service-refuse", "").split_at(4).0;
const SERVICE_LOCAL_GRANTS: &[Entry] = service("service-local", "").split_at(4).0;

pub(crate) const WORKLOADS: &[Workload] = &[
    Workload {
        name: "lock-1",
        title: "1 thread, a free mutex",
        goals: &[Limit(0.92, LIMIT), Times("zkcoord, drop", 1.0, "minimal, drop")],
        kind: Kind::Lock,
        crew: 1,
        processes: 1,
        entries: &[
            ours("lock"),
            variant("zkcoord, drop", Program::Ours, "lock-drop"),
            c("lock"),
            curator("lock"),
            python("lock"),
            kazoo("lock"),
            own_crate("crate-lock"),
            limit("cycle"),
            variant("minimal, drop", Program::Limit, "cycle-drop"),
        ],
    },
    Workload {
        name: "lock-linger",
        title: "1 thread, a free mutex with linger",
        goals: &[Rate("zkcoord, linger", 500_000.0)],
        kind: Kind::Lock,
        crew: 1,
        processes: 1,
        entries: &[variant("zkcoord, linger", Program::Ours, "lock-linger")],
    },
    Workload {
        name: "lock-8",
        title: "8 threads, one mutex",
        goals: &[Limit(0.9, LIMIT)],
        kind: Kind::Lock,
        crew: 8,
        processes: 1,
        entries: CONTENDERS,
    },
    Workload {
        name: "lock-32",
        title: "32 tasks, one mutex",
        goals: &[Rate("zkcoord, handoff", 50_000.0)],
        kind: Kind::Lock,
        crew: 32,
        processes: 1,
        entries: &[
            ours("lock-tasks"),
            variant("zkcoord, handoff", Program::Ours, "lock-handoff"),
            curator("lock"),
            local_curator("local-lock"),
            python("lock"),
            kazoo("lock"),
            local_kazoo("local-lock"),
            own_crate("crate-lock"),
            variant(SERIAL, Program::Limit, "write"),
        ],
    },
    Workload {
        name: "lock-4x4",
        title: "4 processes of 4 threads, one mutex",
        goals: &[Limit(0.87, LIMIT), Share("zkcoord", 0.9)],
        kind: Kind::Lock,
        crew: 4,
        processes: 4,
        entries: &[
            ours("lock"),
            c("lock"),
            curator("lock"),
            local_curator("local-lock"),
            python("lock"),
            kazoo("lock"),
            local_kazoo("local-lock"),
            own_crate("crate-lock"),
            variant(SERIAL, Program::Limit, "write"),
            shared_limit("queue"),
        ],
    },
    Workload {
        name: "locks-16",
        title: "16 tasks, each with its own mutex",
        goals: &[Limit(0.6, LIMIT)],
        kind: Kind::Locks,
        crew: 16,
        processes: 1,
        entries: &[
            ours("locks-tasks"),
            curator("locks"),
            python("locks"),
            kazoo("locks"),
            own_crate("crate-locks"),
            variant("pipelined", Program::Limit, "cycles"),
            limit("bursts"),
            variant("minimal, names", Program::Limit, "named-bursts"),
        ],
    },
    Workload {
        name: "locks-1000",
        title: "1,000 tasks, each with its own mutex",
        goals: &[Limit(0.75, "minimal, tasks")],
        kind: Kind::Locks,
        crew: 1000,
        processes: 1,
        entries: &[
            ours("locks-tasks"),
            curator("locks"),
            python("locks"),
            kazoo("locks"),
            own_crate("crate-locks"),
            variant("pipelined", Program::Limit, "cycles"),
            limit("bursts"),
            variant("minimal, names", Program::Limit, "named-bursts"),
            variant("minimal, tasks", Program::Limit, "batches"),
        ],
    },
    Workload {
        name: "add-1",
        title: "1 thread, one counter",
        goals: &[Limit(0.9, LIMIT)],
        kind: Kind::Add,
        crew: 1,
        processes: 1,
        entries: ONE_ADDER,
    },
    Workload {
        name: "add-16",
        title: "16 threads, one counter",
        goals: &[Limit(0.75, LIMIT)],
        kind: Kind::Add,
        crew: 16,
        processes: 1,
        entries: &[
            ours("add"),
            c("add"),
            curator("add"),
            local_curator("local-add"),
            python("add"),
            kazoo("add"),
            local_kazoo("local-add"),
            limit("writes"),
        ],
    },
    Workload {
        name: "add-1000",
        title: "1,000 tasks, one counter",
        goals: &[Limit(0.3, LIMIT)],
        kind: Kind::Add,
        crew: 1000,
        processes: 1,
        entries: &[ours("add-tasks"), limit("writes")],
    },
    Workload {
        name: "add-4x4",
        title: "4 processes of 4 threads, one counter",
        goals: &[Limit(0.9, LIMIT)],
        kind: Kind::Add,
        crew: 4,
        processes: 4,
        entries: &[
            ours("add"),
            c("add"),
            curator("add"),
            local_curator("local-add"),
            python("add"),
            kazoo("add"),
            local_kazoo("local-add"),
            variant("Curator, backoff", Program::Curator, "backoff-add"),
            variant("kazoo, backoff", Program::Kazoo, "backoff-add"),
            variant(SERIAL, Program::Limit, "writes"),
            shared_limit("add"),
            variant("minimal, record", Program::Crate, "add-once"),
        ],
    },
    Workload {
        name: "permits-1000",
        title: "1,000 tasks, one limiter, local grants",
        goals: &[],
        kind: Kind::Permits,
        crew: 1000,
        processes: 1,
        entries: &[ours("permits-tasks"), limit("writes")],
    },
    Workload {
        name: "overhead-lock",
        title: "1 thread or task, a free mutex",
        goals: &[
            Times("zkcoord, Python", 0.91, "zkcoord"),
            Times("zkcoord, asyncio", 0.83, "zkcoord"),
            Times("zkcoord, Node", 0.87, "zkcoord"),
            Times("zkcoord, C", 0.95, "zkcoord"),
        ],
        kind: Kind::Lock,
        crew: 1,
        processes: 1,
        entries: LANGUAGES,
    },
    Workload {
        name: "overhead-lock-8",
        title: "8 threads or tasks, one mutex",
        goals: &[],
        kind: Kind::Lock,
        crew: 8,
        processes: 1,
        entries: LANGUAGES,
    },
    plain("overhead-add", "1 thread or task, one counter", Kind::Add, (1, 1), COUNTER_LANGUAGES),
    plain("overhead-add-16", "16 threads or tasks, one counter", Kind::Add, (1, 16), COUNTER_LANGUAGES),
    Workload {
        name: "readers-8",
        title: "8 threads that read, one read/write lock",
        goals: &[],
        kind: Kind::Lock,
        crew: 8,
        processes: 1,
        entries: &[ours("read"), curator("read"), python("read"), kazoo("read"), limit("burst")],
    },
    Workload {
        name: "semaphore-16",
        title: "16 threads, a semaphore of 4 permits",
        goals: &[],
        kind: Kind::Lock,
        crew: 16,
        processes: 1,
        entries: &[
            ours("semaphore"),
            curator("semaphore"),
            local_curator("local-semaphore"),
            python("semaphore"),
            kazoo("semaphore"),
            local_kazoo("local-semaphore"),
            limit("semaphore"),
        ],
    },
    paths("paths-lock-1", "1 thread, a new mutex", 1, &[Times(OURS, 0.8, LIMIT)], NEW_MUTEXES),
    paths("paths-lock-16", "16 threads, a new mutex", 16, &[Times(OURS, 0.55, LIMIT)], NEW_MUTEXES),
    paths("paths-add-1", "1 thread, a new counter", 1, &[Times(OURS, 0.6, LIMIT)], NEW_COUNTERS),
    paths("paths-add-16", "16 threads, a new counter", 16, &[Times(OURS, 0.45, LIMIT)], NEW_COUNTERS),
    paths("paths-known-1", "1 thread, 64 known counters", 1, &[Times(OURS, 0.85, LIMIT)], KNOWN_COUNTERS),
    paths("paths-known-16", "16 threads, 64 known counters", 16, &[Times(OURS, 0.6, LIMIT)], KNOWN_COUNTERS),
    paths("paths-permit-1", "1 thread, a new rate limiter", 1, &[], NEW_LIMITERS),
    paths("paths-permit-16", "16 threads, a new rate limiter", 16, &[], NEW_LIMITERS),
    paths("paths-window-1", "1 thread, a new window counter", 1, &[], &[ours("window-new")]),
    paths("paths-load-1", "1 thread, miss guard, a new key that exists", 1, &[], &[ours("load-new")]),
    paths("paths-miss-1", "1 thread, miss guard, a new key that is missing", 1, &[], &[ours("miss-new")]),
    paths("paths-once-1", "1 thread, `once` with a new key", 1, &[], &[ours("once-new")]),
    plain("service-lock-256", "256 tasks and mutexes", Kind::Locks, (1, 256), SERVICE_LOCKS),
    plain("service-lock-2560", "2,560 tasks and mutexes", Kind::Locks, (1, 2560), SERVICE_LOCKS),
    plain("service-add-256", "256 tasks and counters", Kind::Paths, (1, 256), SERVICE_ADDS),
    plain("service-add-2560", "2,560 tasks and counters", Kind::Paths, (1, 2560), SERVICE_ADDS),
    plain(
        "service-check-256",
        "256 tasks and limiters, grants by a write",
        Kind::Paths,
        (1, 256),
        SERVICE_CHECKS,
    ),
    plain(
        "service-check-2560",
        "2,560 tasks and limiters, grants by a write",
        Kind::Paths,
        (1, 2560),
        SERVICE_CHECKS,
    ),
    plain("service-refuse-256", "256 tasks and limiters, refusals", Kind::Paths, (1, 256), SERVICE_REFUSALS),
    plain(
        "service-local-256",
        "256 tasks, one limiter, local grants",
        Kind::Permits,
        (1, 256),
        SERVICE_LOCAL_GRANTS,
    ),
    waiters("waiters-1", "1 task", 1),
    waiters("waiters-10", "10 tasks", 10),
    waiters("waiters-100", "100 tasks", 100),
    waiters("waiters-1000", "1,000 tasks", 1000),
    waiters("waiters-10000", "10,000 tasks", 10_000),
    plain("scale-waiters-4", "4 waiters on one mutex, from 4 processes", Kind::Lock, (4, 1), QUEUE),
    plain("scale-waiters-100", "100 waiters on one mutex, from 4 processes", Kind::Lock, (4, 25), QUEUE),
    plain("scale-waiters-1000", "1,000 waiters on one mutex, from 4 processes", Kind::Lock, (4, 250), QUEUE),
    Workload {
        goals: &[Scale("zkcoord", 0.83, "scale-waiters-100")],
        ..plain(
            "scale-waiters-10000",
            "10,000 waiters on one mutex, from 4 processes",
            Kind::Lock,
            (4, 2500),
            QUEUE,
        )
    },
    plain("scale-mutexes-1", "1 free mutexes of one client", Kind::Locks, (1, 1), MUTEXES),
    plain("scale-mutexes-100", "100 free mutexes of one client", Kind::Locks, (1, 100), MUTEXES),
    plain("scale-mutexes-1000", "1,000 free mutexes of one client", Kind::Locks, (1, 1000), MUTEXES),
    plain("scale-mutexes-100000", "100,000 free mutexes of one client", Kind::Locks, (1, 100_000), MUTEXES),
    plain("scale-clients-1", "1 clients that want one mutex", Kind::Lock, (1, 1), CLIENTS),
    plain("scale-clients-32", "32 clients that want one mutex", Kind::Lock, (4, 8), CLIENTS),
    plain("scale-clients-1024", "1,024 clients that want one mutex", Kind::Lock, (4, 256), CLIENTS),
    Workload {
        name: "far-lock-1",
        title: "1 thread, a free mutex",
        goals: &[],
        kind: Kind::Lock,
        crew: 1,
        processes: 1,
        entries: &[
            ours("lock"),
            variant("zkcoord, drop", Program::Ours, "lock-drop"),
            curator("lock"),
            kazoo("lock"),
            own_crate("crate-lock"),
            limit("cycle"),
        ],
    },
    Workload {
        name: "far-lock-8",
        title: "8 threads, one mutex",
        goals: &[],
        kind: Kind::Lock,
        crew: 8,
        processes: 1,
        entries: CONTENDERS,
    },
    Workload {
        name: "far-add-1",
        title: "1 thread, one counter",
        goals: &[],
        kind: Kind::Add,
        crew: 1,
        processes: 1,
        entries: ONE_ADDER,
    },
    Workload {
        name: "wide-semaphore-256",
        title: "256 threads or tasks, a semaphore with free permits",
        goals: &[Rate(OURS, 2000.0)],
        kind: Kind::Lock,
        crew: 256,
        processes: 1,
        entries: &[ours("pool"), curator("pool"), python("pool"), kazoo("pool")],
    },
    Workload {
        name: "wide-multi-1",
        title: "1 thread, a multi-mutex of 20 free paths",
        goals: &[Times(OURS, 10.0, "Curator")],
        kind: Kind::Lock,
        crew: 1,
        processes: 1,
        entries: MULTI_MUTEXES,
    },
    plain("wide-multi-4x1", "4 processes, one multi-mutex of 20 paths", Kind::Lock, (4, 1), MULTI_MUTEXES),
    Workload {
        name: "others-1",
        title: "1 thread or task, a free lock",
        goals: &[],
        kind: Kind::Lock,
        crew: 1,
        processes: 1,
        entries: OTHERS,
    },
    Workload {
        name: "others-8",
        title: "8 threads or tasks, one lock",
        goals: &[],
        kind: Kind::Lock,
        crew: 8,
        processes: 1,
        entries: OTHERS,
    },
];
