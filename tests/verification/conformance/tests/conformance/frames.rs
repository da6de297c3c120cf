//! The in-memory server and a real one respond to the same frames with the same bytes, apart from times, ids and the first zxid.
//!
//! The requests avoid what ZooKeeper's versions disagree on: `exists` of a protected node, and `create2` within a multi.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::time::SystemTime;

use fastrand::Rng;
use zkcoord_memory_server::MemoryServer;
use zkcoord_testkit::wire::{Decoder, Encoder, code, read_frame, write_frame};

use crate::encoding::{AUTH, CHECK, REMOVE_WATCHES, multi};
use crate::script::USERS;
use crate::{TIMEOUT, builder};

const GET_ACL: i32 = 6;
const SET_ACL: i32 = 7;
const GET_CHILDREN2: i32 = 12;
const CHECK_WATCHES: i32 = 17;
const SET_WATCHES: i32 = 101;

#[test]
fn the_memory_server_sends_the_same_bytes() {
    let (zookeeper, memory) = (builder(1, i32::MAX).start().unwrap(), MemoryServer::new().unwrap());
    let mut clients = [zookeeper.hosts(), memory.hosts()].map(|host| Client::connect(&host));
    let mut errors = BTreeSet::new();
    let mut compare = |request: &dyn Fn(i64) -> (i32, Encoder)| {
        let [real, memory] = clients.each_mut().map(|client| client.call(request(client.last_zxid)));
        let (op, body) = request(0);
        assert_eq!(real, memory, "opcode {op}: {}", body.0.escape_ascii());
        errors.insert(real.last().unwrap().error);
    };
    for path in ["/", "/zookeeper", "/zookeeper/quota", "/missing"] {
        compare(&|_| (code::EXISTS, Encoder::default().text(path).flag(false)));
        compare(&|_| (GET_CHILDREN2, Encoder::default().text(path).flag(false)));
        compare(&|_| (GET_ACL, Encoder::default().text(path)));
        compare(&|_| (code::DELETE, Encoder::default().text(path).int(-1)));
    }
    for round in 0..90 {
        if round == 30 || round == 60 {
            compare(&|_| (AUTH, Encoder::default().int(0).text("digest").text("user1:password")));
        }
        let root = &format!("/{round}");
        compare(&|_| {
            (
                code::CREATE,
                Encoder::default().text(root).int(-1).int(1).int(31).text("world").text("anyone").int(0),
            )
        });
        for step in 0..40 {
            compare(&|zxid| Requests { random: Rng::with_seed(round * 100 + step), root }.next(zxid));
        }
    }
    compare(&|_| (code::EXISTS, Encoder::default().text("/").flag(false)));
    compare(&|_| (AUTH, Encoder::default().int(0).text("unknown").text("secret")));
    assert_eq!(errors, BTreeSet::from([0, -8, -101, -102, -103, -108, -110, -111, -114, -115, -121]));
}

#[test]
fn the_memory_server_refuses_the_same_handshakes() {
    let (zookeeper, memory) = (builder(1, i32::MAX).start().unwrap(), MemoryServer::new().unwrap());
    for host in [zookeeper.hosts(), memory.hosts()] {
        let Client { session, password, last_zxid, .. } = Client::connect(&host);
        let granted =
            |zxid, password| handshake(&host, zxid, session, password).1.map(|(session, _)| session);
        assert_eq!(granted(last_zxid + 1, &password), None, "the client is ahead of {host}");
        assert_eq!(granted(last_zxid, &[1; 16]), Some(0), "the password is wrong at {host}");
        assert_eq!(granted(last_zxid, &password), Some(session));
    }
}

/// Returns the connection, and the session with its password unless the server has closed it.
fn handshake(host: &str, zxid: i64, session: i64, password: &[u8]) -> (TcpStream, Option<(i64, Vec<u8>)>) {
    let mut stream = TcpStream::connect(host).unwrap();
    stream.set_nodelay(true).and(stream.set_read_timeout(Some(TIMEOUT))).unwrap();
    let request = Encoder::default().int(0).long(zxid).int(60_000).long(session).bytes(password).flag(false);
    write_frame(&mut stream, &request.0).unwrap();
    let granted = read_frame(&mut stream).unwrap().map(|frame| {
        let mut frame = Decoder(&frame[8..]);
        (frame.long().unwrap(), frame.bytes().unwrap().into())
    });
    (stream, granted)
}

struct Client {
    stream: TcpStream,
    session: i64,
    password: Vec<u8>,
    /// The zxid before the one that opened the session, which is 0 at a new ZooKeeper.
    base: i64,
    last_zxid: i64,
}

#[derive(Debug, PartialEq)]
struct Frame {
    zxid: i64,
    error: i32,
    children: BTreeSet<String>,
    rest: String,
}

impl Client {
    fn connect(host: &str) -> Client {
        let (stream, granted) = handshake(host, 0, 0, &[0; 16]);
        let (session, password) = granted.unwrap();
        let mut client = Client { stream, session, password, base: 0, last_zxid: 0 };
        client.call((code::PING, Encoder::default()));
        Client { base: client.last_zxid - 1, ..client }
    }

    /// Returns the events that a request causes, and then its response.
    fn call(&mut self, (op, body): (i32, Encoder)) -> Vec<Frame> {
        write_frame(&mut self.stream, &[Encoder::default().int(1).int(op).0, body.0].concat()).unwrap();
        let mut frames = Vec::new();
        loop {
            let bytes = read_frame(&mut self.stream).unwrap().unwrap();
            let mut frame = Decoder(&bytes);
            let (is_event, zxid, error) =
                (frame.int() == Some(-1), frame.long().unwrap(), frame.int().unwrap());
            self.last_zxid = self.last_zxid.max(zxid);
            let is_listing = !is_event && error == 0 && matches!(op, code::GET_CHILDREN | GET_CHILDREN2);
            let children = is_listing.then(|| frame.texts().unwrap()).into_iter().flatten().collect();
            let zxid = if is_event || zxid == 0 { 0 } else { zxid - self.base };
            frames.push(Frame { zxid, error, children, rest: self.normalize(frame.0.into()) });
            if !is_event {
                return frames;
            }
        }
    }

    /// Replaces the session, zxids and recent times. In this order, a number that only looks like a time does so on both sides.
    fn normalize(&self, mut bytes: Vec<u8>) -> String {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
        let mut replace = |rule: &dyn Fn(i64) -> Option<[u8; 8]>| {
            for at in 0..bytes.len() {
                let Some(window) = bytes[at..].first_chunk_mut() else { break };
                *window = rule(i64::from_be_bytes(*window)).unwrap_or(*window);
            }
        };
        replace(&|session| (session == self.session).then_some(*b"session!"));
        replace(&|zxid| {
            (self.base..=self.last_zxid).contains(&zxid).then(|| (zxid - self.base).to_be_bytes())
        });
        replace(&|time| (time.abs_diff(now) < 600_000).then_some(*b"recently"));
        bytes.escape_ascii().to_string()
    }
}

/// Random requests below a root, some with invalid paths and ACLs.
struct Requests<'a> {
    random: Rng,
    root: &'a str,
}

impl Requests<'_> {
    fn next(&mut self, last_zxid: i64) -> (i32, Encoder) {
        let path = Encoder::default().text(&self.path());
        match self.random.u8(..20) {
            0..5 => self.write(&[code::CREATE, code::CREATE2, code::CREATE2, code::CREATE_CONTAINER]),
            5..9 => self.write(&[code::SET_DATA, code::DELETE, SET_ACL]),
            9..11 => {
                let ops = [code::CREATE, code::CREATE_CONTAINER, code::SET_DATA, code::DELETE, CHECK];
                (code::MULTI, multi((0..self.random.u8(..4)).map(|_| self.write(&ops))))
            }
            11 => (code::MULTI_READ, multi([(code::GET_DATA, path.flag(false))].into_iter())),
            12..15 => (self.pick(&[code::GET_DATA, code::GET_CHILDREN, GET_CHILDREN2]), path.flag(true)),
            15..18 => (self.pick(&[GET_ACL, GET_ACL, code::SYNC]), path),
            18 => (self.pick(&[CHECK_WATCHES, REMOVE_WATCHES]), path.int(self.random.i32(1..=3))),
            _ => {
                let since = Encoder::default().long(last_zxid - self.random.i64(0..4));
                (SET_WATCHES, (0..3).fold(since, |body, _| body.int(1).text(&self.path())))
            }
        }
    }

    fn write(&mut self, ops: &[i32]) -> (i32, Encoder) {
        let (op, version) = (self.pick(ops), self.pick(&[-1, -1, 0, 1]));
        let body = Encoder::default().text(&self.path());
        let body = match op {
            code::DELETE | CHECK => body.int(version),
            code::SET_DATA => self.data(body).int(version),
            SET_ACL => self.acl(body).int(version),
            _ => {
                let flags = if op == code::CREATE_CONTAINER { 4 } else { self.pick(&[0, 0, 0, 1, 2, 3]) };
                let body = self.data(body);
                self.acl(body).int(flags)
            }
        };
        (op, body)
    }

    fn path(&mut self) -> String {
        let odd =
            self.pick(&["/", "//a", "/.", "/a/..", "/\0", "/\u{7f}", "/\u{f000}", "/\u{fff0}", "/é", "/..."]);
        self.root.to_owned() + self.pick(&["/a", "/a", "/a", "/a/b", "/a/b", "/a-", "", odd])
    }

    fn data(&mut self, body: Encoder) -> Encoder {
        if self.random.bool() { body.int(-1) } else { body.text(self.pick(&["", "data"])) }
    }

    fn acl(&mut self, body: Encoder) -> Encoder {
        let count = self.pick(&[0, 1, 1, 2, 2, 2, 3, 3]);
        (0..count).fold(body.int(count), |body, _| {
            let odd =
                self.pick(&[("world", "x"), ("digest", "x"), ("ip", "x"), ("x", "x"), ("ip", "10.0.0.0/8")]);
            let (world, user) = (("world", "anyone"), ("digest", self.pick(&USERS[..2]).unwrap()));
            let (scheme, id) =
                self.pick(&[world, world, world, user, user, ("auth", ""), ("ip", "127.0.0.0/8"), odd]);
            body.int(self.random.i32(0..48).min(31)).text(scheme).text(id)
        })
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *self.random.choice(choices).unwrap()
    }
}
