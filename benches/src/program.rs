//! The contestants' processes, and the lines by which the harness controls them.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use crate::Result;
use crate::job::{Job, Score};

const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The time that a contestant may take after a slice to finish the operations it has begun. 10,000 waiters of several processes
/// need a minute, and longer on a busy machine.
const GRACE: Duration = Duration::from_secs(300);

/// The programs that take part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Program {
    Ours,
    /// zkcoord through its Python package.
    Python,
    /// The same with asyncio.
    Asyncio,
    /// zkcoord through its Node package.
    Node,
    /// The native addon of that package, without its classes.
    Addon,
    /// zkcoord through its C library.
    C,
    Curator,
    Kazoo,
    /// The npm package node-zookeeper-client, with ZooKeeper's recipe by hand.
    Recipe,
    /// redis-py's lock, and the rate limiter of the package limits.
    Redis,
    /// node-redlock with one Redis.
    Redlock,
    /// etcd's own lock.
    Etcd,
    /// The crate zookeeper-client, in as many processes as the workload has.
    Crate,
    /// The same in one process, which is enough for most limits.
    Limit,
}

pub(crate) const PROGRAMS: [Program; 14] = [
    Program::Ours,
    Program::Python,
    Program::Asyncio,
    Program::Node,
    Program::Addon,
    Program::C,
    Program::Curator,
    Program::Kazoo,
    Program::Recipe,
    Program::Redis,
    Program::Redlock,
    Program::Etcd,
    Program::Crate,
    Program::Limit,
];

impl Program {
    /// Returns whether the benchmark runs without this program, because it needs another store.
    pub(crate) fn is_optional(self) -> bool {
        matches!(self, Program::Redis | Program::Redlock | Program::Etcd)
    }

    /// Returns whether this program is compiled while it runs, and so needs a warm-up.
    pub(crate) fn has_jit(self) -> bool {
        matches!(self, Program::Curator | Program::Node | Program::Addon | Program::Recipe | Program::Redlock)
    }

    /// Returns whether this program needs another store that `peers/stores.sh` has not started.
    pub(crate) fn lacks_store(self) -> bool {
        match self {
            Program::Redis | Program::Redlock => std::env::var_os("BENCH_REDIS").is_none(),
            Program::Etcd => std::env::var_os("BENCH_ETCD").is_none(),
            _ => false,
        }
    }

    /// The command that starts the program, without the server's address. `.ci/bench.sh` sets the variables for the files
    /// that it has built.
    fn command(self) -> Result<Command> {
        let sources = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("peers");
        let setting = |name: &str, default: &str| std::env::var(name).unwrap_or_else(|_| default.into());
        let in_rust = |name| -> Result<Command> {
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["contestant", name]);
            Ok(command)
        };
        let in_python = |name| {
            let mut command = Command::new(setting("BENCH_PYTHON", ".build/venv/bin/python"));
            command.arg(sources.join(name));
            command
        };
        let in_node = |name| {
            let mut command = Command::new("node");
            command.arg(sources.join(name));
            command
        };
        match self {
            Program::Ours => in_rust("ours"),
            Program::Crate | Program::Limit => in_rust("bare"),
            Program::Curator => {
                let mut command = Command::new("java");
                command.args(["-cp", &setting("BENCH_CLASSPATH", ".build/bench/classes"), "CuratorPeer"]);
                Ok(command)
            }
            Program::Kazoo => Ok(in_python("kazoo_peer.py")),
            Program::Python => Ok(in_python("zkcoord_peer.py")),
            Program::Asyncio => Ok(in_python("zkcoord_aio_peer.py")),
            Program::Redis => Ok(in_python("redis_peer.py")),
            Program::Etcd => Ok(in_python("etcd_peer.py")),
            Program::Node => Ok(in_node("zkcoord_peer.mjs")),
            Program::Addon => Ok(in_node("addon_peer.mjs")),
            Program::C => Ok(Command::new(setting("BENCH_C", ".build/bench/zkcoord_peer"))),
            Program::Recipe => Ok(in_node("recipe_peer.mjs")),
            Program::Redlock => Ok(in_node("redlock_peer.mjs")),
        }
    }
}

/// A running contestant. It is killed when this is dropped, and ends by itself when its stdin closes.
pub(crate) struct Contestant {
    process: Child,
    input: ChildStdin,
    output: Receiver<String>,
    /// The reason why the contestant no longer takes part.
    failure: Option<String>,
}

impl Contestant {
    /// Starts the program and returns when it is connected.
    pub(crate) fn start(program: Program, hosts: &str) -> Result<Contestant> {
        let mut command = program.command()?;
        command.arg(hosts).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().map_err(|error| format!("cannot start {command:?}: {error}"))?;
        let input = process.stdin.take().ok_or("no stdin")?;
        let stdout = process.stdout.take().ok_or("no stdout")?;
        let (sender, output) = channel();
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(std::result::Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        let contestant = Contestant { process, input, output, failure: None };
        match contestant.output.recv_timeout(START_TIMEOUT) {
            Ok(line) if line == "ready" => Ok(contestant),
            other => Err(format!("{program:?} did not become ready: {other:?}").into()),
        }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Begins a job.
    pub(crate) fn begin(&mut self, job: &Job) -> Result<()> {
        match &self.failure {
            Some(reason) => Err(reason.as_str().into()),
            None => Ok(writeln!(self.input, "{job}")?),
        }
    }

    /// Waits for the score of the last job.
    pub(crate) fn finish(&mut self, job: &Job) -> Result<Score> {
        let line = self.output.recv_timeout(job.time + GRACE).map_err(|_| {
            let reason = format!("no answer to: {job}");
            // A late answer would be taken for the answer to the next job.
            self.failure = Some(reason.clone());
            reason
        })?;
        line.parse()
    }
}

impl Drop for Contestant {
    fn drop(&mut self) {
        // Both calls fail if the process has already ended, which is fine.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
