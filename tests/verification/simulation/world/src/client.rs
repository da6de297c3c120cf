//! The client of one connection. It does what the core uses of zookeeper-client: it numbers requests, pings, keeps watches, ends at a
//! silence, and closes the session when its last handle is dropped.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, WeakUnboundedSender, unbounded_channel};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, sleep_until, timeout};
use zkcoord_ensemble::{
    Code, Event, Read, Request, Response, SessionId, ToClient, ToServer, User, WatchKind,
};

use crate::Host;
use crate::network::Socket;

pub(crate) const PING: i32 = -2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    Refused(Code),
    ConnectionLoss,
    SessionExpired,
    Closed,
}

#[derive(Clone, Debug)]
pub struct Client {
    pub session: SessionId,
    pub session_timeout: Duration,
    /// The reason for which the connection has ended, once it has.
    pub end: watch::Receiver<Option<Failure>>,
    commands: UnboundedSender<Command>,
}

type Key = (WatchKind, String);

#[derive(Debug)]
enum Command {
    Request(Request, Reply, Option<oneshot::Sender<Event>>),
    WatcherDropped(Key),
}

type Reply = oneshot::Sender<Result<Response, Failure>>;

/// A watch, which is removed from the server when nobody waits for it any more.
#[derive(Debug)]
pub struct Watcher {
    key: Key,
    event: oneshot::Receiver<Event>,
    commands: WeakUnboundedSender<Command>,
}

/// Connects to a server. Returns the client, and the work of the connection, which the caller has to spawn.
pub async fn connect(
    server: usize,
    session: Option<SessionId>,
    session_timeout: Duration,
    longest_silence: Duration,
    start_timers: Arc<Notify>,
    user: Option<User>,
    on_response: &(dyn Fn() + Sync),
) -> Result<(Client, impl Future<Output = ()> + use<>), Failure> {
    let mut socket = Socket::open(server);
    socket.send(ToServer::Connect { session, timeout: session_timeout.as_millis() as u64, user });
    let (session, session_timeout) = match handshake_response(&mut socket, longest_silence, on_response).await
    {
        Some(ToClient::Connected { session, timeout }) => (session, Duration::from_millis(timeout)),
        Some(ToClient::Expired) => return Err(Failure::SessionExpired),
        _ => return Err(Failure::ConnectionLoss),
    };
    // zookeeper-client ends each handshake with a ping.
    socket.send(ToServer::Request { xid: PING, request: Request::Ping });
    let Some(ToClient::Response { .. }) = handshake_response(&mut socket, longest_silence, on_response).await
    else {
        return Err(Failure::ConnectionLoss);
    };
    let ((commands, received), (ended, end)) = (unbounded_channel(), watch::channel(None));
    let mut connection = Connection {
        last_xid: if crate::setup().is_patched { (socket.id as i32) << 18 } else { 0 },
        socket,
        commands: received,
        in_flight: VecDeque::new(),
        watchers: BTreeMap::new(),
        last_sent: Instant::now(),
        is_pinging: false,
    };
    let work = async move {
        let failure = connection.serve(longest_silence, &start_timers).await;
        connection.in_flight.drain(..).for_each(|request| drop(request.reply.send(Err(failure))));
        ended.send_replace(Some(failure));
    };
    Ok((Client { session, session_timeout, end, commands }, work))
}

/// Our transport suspends the timeout during the handshake, and reports each response.
async fn handshake_response(
    socket: &mut Socket,
    longest_silence: Duration,
    on_response: &(dyn Fn() + Sync),
) -> Option<ToClient> {
    if !crate::setup().is_patched {
        return timeout(longest_silence, socket.inbox.recv()).await.ok().flatten();
    }
    socket.inbox.recv().await.filter(|message| !matches!(message, ToClient::Close)).inspect(|_| on_response())
}

impl Client {
    /// Sends a request at once, and returns its response.
    pub fn request(&self, request: Request) -> impl Future<Output = Result<Response, Failure>> + use<> {
        self.send(request, None)
    }

    pub async fn watch(&self, read: Read) -> (Result<Response, Failure>, Watcher) {
        let (sender, event) = oneshot::channel();
        let watcher = Watcher { key: read.watch(), event, commands: self.commands.downgrade() };
        (self.send(Request::Read { read, watch: true }, Some(sender)).await, watcher)
    }

    fn send(
        &self,
        request: Request,
        watcher: Option<oneshot::Sender<Event>>,
    ) -> impl Future<Output = Result<Response, Failure>> + use<> {
        let (reply, response) = oneshot::channel();
        drop(self.commands.send(Command::Request(request, reply, watcher)));
        async { response.await.unwrap_or(Err(Failure::ConnectionLoss)) }
    }
}

impl Watcher {
    /// Waits for the event. Returns `None` if the connection ends before.
    pub async fn event(mut self) -> Option<Event> {
        (&mut self.event).await.ok()
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.event.close();
        if let Some(commands) = self.commands.upgrade() {
            drop(commands.send(Command::WatcherDropped(self.key.clone())));
        }
    }
}

struct Connection {
    socket: Socket,
    commands: UnboundedReceiver<Command>,
    last_xid: i32,
    in_flight: VecDeque<InFlight>,
    watchers: BTreeMap<Key, Vec<oneshot::Sender<Event>>>,
    last_sent: Instant,
    is_pinging: bool,
}

struct InFlight {
    xid: i32,
    reply: Reply,
    /// The read that sets a watch, and who waits for that.
    watch: Option<(Read, oneshot::Sender<Event>)>,
}

impl Connection {
    async fn serve(&mut self, longest_silence: Duration, start_timers: &Notify) -> Failure {
        let mut has_timers = !crate::setup().is_patched;
        let (mut last_heard, mut is_closing) = (Instant::now(), false);
        while !(is_closing && self.in_flight.is_empty()) {
            tokio::select! {
                message = self.socket.inbox.recv() => {
                    last_heard = Instant::now();
                    if let Err(failure) = self.receive(message) {
                        return failure;
                    }
                }
                command = self.commands.recv(), if !is_closing => match command {
                    Some(Command::Request(request, reply, watcher)) => self.send(request, reply, watcher),
                    Some(Command::WatcherDropped(key)) => self.remove_unused_watch(key),
                    None => {
                        is_closing = true;
                        self.send(Request::CloseSession, oneshot::channel().0, None);
                    }
                },
                () = start_timers.notified(), if !has_timers => has_timers = true,
                () = sleep_until(self.last_sent + longest_silence / 2), if has_timers && !self.is_pinging => {
                    (self.is_pinging, self.last_sent) = (true, Instant::now());
                    self.socket.send(ToServer::Request { xid: PING, request: Request::Ping });
                }
                () = sleep_until(last_heard + longest_silence), if has_timers => {
                    // Our transport does not blame the server for a short pause of this host.
                    let was_paused = !Host::current().has_run_since(crate::now());
                    if !(crate::setup().is_patched && was_paused && last_heard.elapsed() < 2 * longest_silence) {
                        return Failure::ConnectionLoss;
                    }
                    last_heard = Instant::now() - longest_silence * 3 / 4;
                }
            }
        }
        Failure::Closed
    }

    fn send(&mut self, request: Request, reply: Reply, watcher: Option<oneshot::Sender<Event>>) {
        (self.last_xid, self.last_sent) = (self.last_xid + 1, Instant::now());
        let watch =
            if let Request::Read { read, .. } = &request { watcher.map(|w| (read.clone(), w)) } else { None };
        self.in_flight.push_back(InFlight { xid: self.last_xid, reply, watch });
        crate::count("requests");
        self.socket.send(ToServer::Request { xid: self.last_xid, request });
    }

    fn receive(&mut self, message: Option<ToClient>) -> Result<(), Failure> {
        match message {
            Some(ToClient::Response { xid: PING, .. }) => self.is_pinging = false,
            Some(ToClient::Response { result: Err(Code::SessionExpired), .. }) => {
                return Err(Failure::SessionExpired);
            }
            Some(ToClient::Response { xid, result }) => {
                let request = self.in_flight.pop_front().expect("a response has a request");
                assert_eq!(request.xid, xid, "responses come in order");
                if let Some((read, watcher)) = request.watch {
                    if result.is_ok() || (matches!(read, Read::Exists(_)) && result == Err(Code::NoNode)) {
                        self.watchers.entry(read.watch()).or_default().push(watcher);
                    }
                    self.remove_unused_watch(read.watch());
                }
                drop(request.reply.send(result.map_err(Failure::Refused)));
            }
            Some(ToClient::Event { path, event }) => {
                let fired =
                    event.fires().iter().filter_map(|kind| self.watchers.remove(&(*kind, path.clone())));
                fired.flatten().for_each(|watcher| _ = watcher.send(event));
            }
            _ => return Err(Failure::ConnectionLoss),
        }
        Ok(())
    }

    fn remove_unused_watch(&mut self, key: Key) {
        let is_unused =
            self.watchers.get(&key).is_some_and(|watchers| watchers.iter().all(oneshot::Sender::is_closed));
        let mut being_set = self.in_flight.iter().filter_map(|request| request.watch.as_ref());
        if is_unused && !being_set.any(|(read, _)| read.watch() == key) {
            self.watchers.remove(&key);
            self.send(Request::RemoveWatch(key.0, key.1), oneshot::channel().0, None);
        }
    }
}
