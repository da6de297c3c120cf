//! The server's thread, which owns the sockets, the clock and the model.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::mem;
use std::net::{Shutdown, SocketAddr};
use std::sync::mpsc::{Receiver, Sender};
use std::time::{Duration, Instant, SystemTime};

use crate::ensemble::{ConnectionId, Millis, SessionId, Standalone};
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token, Waker};

use crate::port::Port;
use crate::service::Service;

/// The tokens below those of the connections.
const WAKER: Token = Token(0);
const LISTENER: Token = Token(1);

#[derive(Clone, Copy)]
pub(crate) enum Command {
    /// Fails unless the server is running.
    Check,
    /// Fails if it is paused, too.
    CheckServing,
    Expire(SessionId),
    Pause,
    Resume,
    Stop,
    Start,
    Close,
}

/// A command, and the channel for its result.
pub(crate) type Call = (Command, Sender<io::Result<()>>);

#[derive(Clone, Copy, PartialEq)]
enum State {
    Serving,
    Paused,
    Stopped,
}

pub(crate) struct EventLoop {
    pub(crate) address: SocketAddr,
    poll: Poll,
    port: Option<Port>,
    state: State,
    sockets: BTreeMap<ConnectionId, Socket>,
    last_id: ConnectionId,
    service: Service,
    started: Instant,
}

struct Socket {
    stream: TcpStream,
    /// Readiness is reported only once, so this stays set until a read would block.
    is_readable: bool,
}

impl EventLoop {
    pub(crate) fn new(port: u16, tick: Millis) -> io::Result<(EventLoop, Waker)> {
        let (poll, mut port) = (Poll::new()?, Port::listen(port)?);
        poll.registry().register(&mut port.0, LISTENER, Interest::READABLE)?;
        let waker = Waker::new(poll.registry(), WAKER)?;
        // A write takes more than a microsecond, so the zxids, and with them the fencing tokens, exceed those of every earlier server.
        // They also stay below 2^53, where a double is exact.
        let model = Standalone::new(tick, (20 * tick).max(60_000), unix_time().as_micros() as i64);
        let event_loop = EventLoop {
            address: port.0.local_addr()?,
            poll,
            port: Some(port),
            state: State::Serving,
            sockets: BTreeMap::new(),
            last_id: LISTENER.0,
            service: Service::new(model),
            started: Instant::now(),
        };
        Ok((event_loop, waker))
    }

    /// Serves until it is told to close.
    pub(crate) fn run(mut self, calls: &Receiver<Call>) -> io::Result<()> {
        let (mut events, mut buffer) = (Events::with_capacity(256), vec![0; 64 << 10]);
        loop {
            let timeout = (self.state == State::Serving).then(|| self.serve(&mut buffer));
            match self.poll.poll(&mut events, timeout) {
                Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
            for event in &events {
                self.sockets.entry(event.token().0).and_modify(|socket| socket.is_readable = true);
            }
            for (command, reply) in calls.try_iter() {
                drop(reply.send(self.execute(command)));
                if let Command::Close = command {
                    return Ok(());
                }
            }
        }
    }

    fn execute(&mut self, command: Command) -> io::Result<()> {
        match (command, self.state) {
            (Command::Close, _) => (self.port, self.sockets) = (None, BTreeMap::new()),
            (Command::Stop, _) => self.stop(),
            (Command::Start, State::Stopped) => self.start()?,
            (Command::Start, _) => return Err(invalid("the server is already running")),
            (_, State::Stopped) => return Err(invalid("the server is not running")),
            (Command::CheckServing, State::Paused) => return Err(invalid("the server is paused")),
            (Command::Check | Command::CheckServing, _) => {}
            (Command::Pause, _) => self.state = State::Paused,
            (Command::Resume, _) => self.state = State::Serving,
            (Command::Expire(session), _) if self.service.model.tree().has_session(session) => {
                self.service.model.expire(session);
            }
            (Command::Expire(session), _) => {
                return Err(invalid(&format!("session {session:#x}: the server does not know it")));
            }
        }
        Ok(())
    }

    fn stop(&mut self) {
        self.state = State::Stopped;
        drop(self.port.take());
        // On macOS, a reserved port ignores connections instead of refusing them.
        if cfg!(target_os = "linux") {
            self.port = Port::reserve(self.address.port()).ok();
        }
        mem::take(&mut self.sockets).into_keys().for_each(|id| self.service.remove(id));
        self.service.model.stop();
    }

    fn start(&mut self) -> io::Result<()> {
        drop(self.port.take());
        let mut port = Port::listen(self.address.port())?;
        self.poll.registry().register(&mut port.0, LISTENER, Interest::READABLE)?;
        (self.port, self.state) = (Some(port), State::Serving);
        self.advance();
        self.service.model.start();
        Ok(())
    }

    /// Gives each connection one turn, and returns how long the thread may sleep.
    fn serve(&mut self, buffer: &mut [u8]) -> Duration {
        self.advance();
        self.accept();
        let service = &mut self.service;
        for (id, socket) in &mut self.sockets {
            socket.read(*id, service, buffer);
        }
        self.sockets.retain(|id, socket| socket.write(*id, service));
        if self.sockets.iter().any(|(id, socket)| socket.is_readable && service.connection(*id).wants_input())
        {
            return Duration::ZERO;
        }
        Duration::from_millis(service.model.next_timer()).saturating_sub(self.started.elapsed())
    }

    fn advance(&mut self) {
        self.service
            .model
            .advance(self.started.elapsed().as_millis() as Millis, unix_time().as_millis() as i64);
        self.service.collect_output();
    }

    /// Accepts the waiting connections. After an error, such as a lack of descriptors, the next turn tries again.
    fn accept(&mut self) {
        while let Some(Port(listener)) = &self.port
            && let Ok((mut stream, _)) = listener.accept()
        {
            self.last_id += 1;
            let interest = Interest::READABLE | Interest::WRITABLE;
            let registered = self.poll.registry().register(&mut stream, Token(self.last_id), interest);
            if registered.and(stream.set_nodelay(true)).is_ok() {
                self.sockets.insert(self.last_id, Socket { stream, is_readable: true });
            }
        }
    }
}

impl Socket {
    fn read(&mut self, id: ConnectionId, service: &mut Service, buffer: &mut [u8]) {
        if !self.is_readable {
            return;
        }
        // Requests that had to wait for the client to read come first.
        service.receive(id, &[]);
        if service.connection(id).wants_input() {
            match self.stream.read(buffer) {
                Ok(count @ 1..) => service.receive(id, &buffer[..count]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.is_readable = false,
                _ => service.close(id),
            }
        }
    }

    /// Sends as much as the socket takes, and returns whether the connection is still open.
    fn write(&mut self, id: ConnectionId, service: &mut Service) -> bool {
        let connection = service.connection(id);
        let is_open = loop {
            if connection.output.is_empty() {
                break !connection.is_closing;
            }
            match self.stream.write(connection.output.as_slices().0) {
                Ok(count) => drop(connection.output.drain(..count)),
                Err(error) => break error.kind() == ErrorKind::WouldBlock,
            }
        };
        if !is_open {
            service.remove(id);
        }
        is_open
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // Closing is not enough if a child of fork() has inherited the socket.
        drop(self.stream.shutdown(Shutdown::Both));
    }
}

pub(crate) fn invalid(message: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, message)
}

fn unix_time() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}
