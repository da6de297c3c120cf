//! The handle through which a test controls the server.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::sync::mpsc::{self, Sender};
use std::time::Duration;
use std::{io, process, thread};

use mio::Waker;

use crate::event_loop::{Call, Command, EventLoop, invalid};

/// Is called before a session is expired, and may return a function that waits until its client knows.
type ExpiryHook = fn(i64) -> Option<Box<dyn FnOnce() + Send>>;

static EXPIRY_HOOK: OnceLock<ExpiryHook> = OnceLock::new();

/// Lets zkcoord, which depends on this crate, have [`MemoryServer::expire`] wait for its clients.
#[doc(hidden)]
pub fn set_expiry_hook(hook: ExpiryHook) {
    EXPIRY_HOOK.get_or_init(|| hook);
}

/// An in-memory stand-in for ZooKeeper, for development and tests.
///
/// It runs on a thread of this process and listens on 127.0.0.1 until it is closed or dropped. A call that does not fit its state, such
/// as pausing a stopped server, fails with [`io::ErrorKind::InvalidInput`].
#[derive(Debug)]
pub struct MemoryServer {
    address: SocketAddr,
    calls: Sender<Call>,
    waker: Waker,
    process: u32,
}

/// The settings of a [`MemoryServer`].
#[derive(Clone, Debug)]
#[must_use]
pub struct MemoryServerBuilder {
    port: u16,
    tick_time: Duration,
}

impl MemoryServerBuilder {
    /// Sets the port. The default, 0, picks a free one.
    pub fn port(self, port: u16) -> Self {
        Self { port, ..self }
    }

    /// Sets the tick, 250 ms by default. Session timeouts range from two ticks to 20 ticks or a minute, whichever is longer.
    pub fn tick_time(self, tick_time: Duration) -> Self {
        Self { tick_time, ..self }
    }

    /// Starts the server, which is ready when this returns.
    pub fn start(self) -> io::Result<MemoryServer> {
        let tick @ 10..=60_000 = self.tick_time.as_millis() else {
            return Err(invalid("the tick time must be from 10 ms to 60 s"));
        };
        let (event_loop, waker) = EventLoop::new(self.port, tick as u64)?;
        let (address, (calls, receiver)) = (event_loop.address, mpsc::channel());
        thread::Builder::new().name("zkcoord-server".into()).spawn(move || event_loop.run(&receiver))?;
        Ok(MemoryServer { address, calls, waker, process: process::id() })
    }
}

impl MemoryServer {
    /// Starts a server on a free port.
    pub fn new() -> io::Result<MemoryServer> {
        MemoryServer::builder().start()
    }

    /// Returns the default settings.
    pub fn builder() -> MemoryServerBuilder {
        MemoryServerBuilder { port: 0, tick_time: Duration::from_millis(250) }
    }

    /// Returns the connect string, like `127.0.0.1:40123`.
    pub fn hosts(&self) -> String {
        self.address.to_string()
    }

    /// Expires a session, which deletes its ephemeral nodes and closes its connection.
    ///
    /// When this returns, a zkcoord client in this process has lost its locks and has a new session, unless the server is paused.
    pub fn expire(&self, session_id: i64) -> io::Result<()> {
        let wait = EXPIRY_HOOK.get().and_then(|hook| hook(session_id));
        self.call(Command::Expire(session_id))?;
        if let Some(wait) = wait
            && self.call(Command::CheckServing).is_ok()
        {
            wait();
        }
        Ok(())
    }

    /// Stops responding, but keeps connections open.
    pub fn pause(&self) -> io::Result<()> {
        self.call(Command::Pause)
    }

    /// Responds again. Sessions whose timeout passed during the pause expire.
    pub fn resume(&self) -> io::Result<()> {
        self.call(Command::Resume)
    }

    /// Closes all connections and refuses new ones. Nodes and sessions are kept.
    pub fn stop(&self) -> io::Result<()> {
        self.call(Command::Stop)
    }

    /// Restarts a stopped server on the same port. Each session has its whole timeout to reconnect.
    pub fn start(&self) -> io::Result<()> {
        self.call(Command::Start)
    }

    /// Returns `true` unless the server is stopped or closed.
    pub fn is_running(&self) -> bool {
        self.call(Command::Check).is_ok()
    }

    /// Frees the port and discards the data. Closing twice has no effect, nor has closing in a child of `fork()`.
    pub fn close(&self) {
        drop(self.call(Command::Close));
    }

    fn call(&self, command: Command) -> io::Result<()> {
        if process::id() != self.process {
            return Err(invalid("only the process that started the server can control it"));
        }
        let (reply, result) = mpsc::channel();
        if self.calls.send((command, reply)).is_ok() {
            self.waker.wake()?;
        }
        result.recv().unwrap_or_else(|_| Err(invalid("the server is closed")))
    }
}

impl Drop for MemoryServer {
    fn drop(&mut self) {
        self.close();
    }
}
