//! Parses the frames of clients. Every function returns `None` for a malformed frame.

use crate::ensemble::{Acl, Code, Data, Grant, Millis, Mode, Read, Request, SessionId, WatchKind, Write};

use crate::credentials;
use crate::jute::Reader;

/// The opcodes that the server implements.
pub(crate) mod op {
    pub(crate) const CLOSE_SESSION: i32 = -11;
    pub(crate) const CREATE: i32 = 1;
    pub(crate) const DELETE: i32 = 2;
    pub(crate) const EXISTS: i32 = 3;
    pub(crate) const GET_DATA: i32 = 4;
    pub(crate) const SET_DATA: i32 = 5;
    pub(crate) const GET_ACL: i32 = 6;
    pub(crate) const SET_ACL: i32 = 7;
    pub(crate) const GET_CHILDREN: i32 = 8;
    pub(crate) const SYNC: i32 = 9;
    pub(crate) const PING: i32 = 11;
    pub(crate) const GET_CHILDREN2: i32 = 12;
    pub(crate) const CHECK: i32 = 13;
    pub(crate) const MULTI: i32 = 14;
    pub(crate) const CREATE2: i32 = 15;
    pub(crate) const CHECK_WATCHES: i32 = 17;
    pub(crate) const REMOVE_WATCHES: i32 = 18;
    pub(crate) const CREATE_CONTAINER: i32 = 19;
    pub(crate) const MULTI_READ: i32 = 22;
    pub(crate) const AUTH: i32 = 100;
    pub(crate) const SET_WATCHES: i32 = 101;
}

const PING_XID: i32 = -2;

pub(crate) struct Handshake {
    pub(crate) last_zxid_seen: i64,
    pub(crate) timeout: Millis,
    pub(crate) session: Option<SessionId>,
    pub(crate) password: Vec<u8>,
}

/// The parts of a request that shape its response.
#[derive(Default)]
pub(crate) struct Header {
    pub(crate) xid: i32,
    pub(crate) op: i32,
    /// The opcodes within a multi.
    pub(crate) members: Vec<i32>,
    /// The path of a `sync`, which the response repeats.
    pub(crate) path: String,
}

/// A well-formed frame may still ask for something that the server refuses.
type Parsed<T> = Option<Result<T, Code>>;

pub(crate) fn handshake(frame: &mut Reader<'_>) -> Option<Handshake> {
    let _protocol_version = frame.int()?;
    Some(Handshake {
        last_zxid_seen: frame.long()?,
        timeout: frame.int()?.try_into().unwrap_or(0),
        session: Some(frame.long()?).filter(|session| *session != 0),
        password: frame.buffer()?.unwrap_or_default().into(),
    })
}

pub(crate) fn request(frame: &mut Reader<'_>) -> Option<(Header, Result<Request, Code>)> {
    let mut header = Header { xid: frame.int()?, op: frame.int()?, ..Header::default() };
    let request = match header.op {
        op::CREATE | op::CREATE2 | op::CREATE_CONTAINER | op::DELETE | op::SET_DATA => {
            write(header.op, frame)?.map(Request::Write)
        }
        op::SET_ACL => Ok(Request::Write(Write::SetAcl {
            path: frame.text()?,
            acl: acl(frame)?,
            version: version(frame)?,
        })),
        op::EXISTS => Ok(read(Read::Exists, frame)?),
        op::GET_DATA => Ok(read(Read::Data, frame)?),
        op::GET_CHILDREN => Ok(read(Read::Children, frame)?),
        op::GET_CHILDREN2 => Ok(read(Read::ChildrenAndStat, frame)?),
        op::GET_ACL => Ok(Request::Read { read: Read::Acl(frame.text()?), watch: false }),
        op::MULTI => multi(frame, &mut header.members, write)?.map(Request::Multi),
        op::MULTI_READ => multi(frame, &mut header.members, read_in_multi)?.map(Request::MultiRead),
        op::CHECK_WATCHES | op::REMOVE_WATCHES => check_watches(frame, header.op == op::REMOVE_WATCHES)?,
        op::SET_WATCHES => Ok(set_watches(frame)?),
        op::AUTH => auth(frame)?,
        op::SYNC => {
            header.path = frame.text()?;
            Ok(Request::Sync)
        }
        op::PING => {
            header.xid = PING_XID;
            Ok(Request::Ping)
        }
        op::CLOSE_SESSION => Ok(Request::CloseSession),
        _ => Err(Code::Unimplemented),
    };
    Some((header, request))
}

fn multi<T>(
    frame: &mut Reader<'_>,
    ops: &mut Vec<i32>,
    member: fn(i32, &mut Reader<'_>) -> Parsed<T>,
) -> Parsed<Vec<T>> {
    let mut members = Vec::new();
    while let (op, false, _error) = (frame.int()?, frame.flag()?, frame.int()?) {
        ops.push(op);
        match member(op, frame)? {
            Ok(member) => members.push(member),
            Err(code) => return Some(Err(code)),
        }
    }
    Some(Ok(members))
}

fn write(op: i32, frame: &mut Reader<'_>) -> Parsed<Write> {
    Some(match op {
        op::CREATE | op::CREATE2 | op::CREATE_CONTAINER => {
            let (path, data, acl) = (frame.text()?, data(frame)?, acl(frame)?);
            mode(op, frame.int()?).map(|mode| Write::Create { path, data, mode, acl })
        }
        op::SET_DATA => Ok(Write::Set { path: frame.text()?, data: data(frame)?, version: version(frame)? }),
        op::DELETE => Ok(Write::Delete { path: frame.text()?, version: version(frame)? }),
        op::CHECK => Ok(Write::Check { path: frame.text()?, version: version(frame)? }),
        _ => Err(Code::Unimplemented),
    })
}

fn mode(op: i32, flags: i32) -> Result<Mode, Code> {
    match flags {
        4 if op == op::CREATE_CONTAINER => Ok(Mode::Container),
        0 | 4 => Ok(Mode::Persistent),
        1 => Ok(Mode::Ephemeral),
        2 => Ok(Mode::PersistentSequential),
        3 => Ok(Mode::EphemeralSequential),
        // Nodes with a TTL.
        5 | 6 => Err(Code::Unimplemented),
        _ => Err(Code::BadArguments),
    }
}

fn read(kind: fn(String) -> Read, frame: &mut Reader<'_>) -> Option<Request> {
    Some(Request::Read { read: kind(frame.text()?), watch: frame.flag()? })
}

fn read_in_multi(op: i32, frame: &mut Reader<'_>) -> Parsed<Read> {
    Some(match (op, frame.text()?, frame.flag()?) {
        (op::GET_DATA, path, false) => Ok(Read::Data(path)),
        (op::GET_CHILDREN, path, false) => Ok(Read::Children(path)),
        _ => Err(Code::Unimplemented),
    })
}

fn check_watches(frame: &mut Reader<'_>, remove: bool) -> Parsed<Request> {
    let path = frame.text()?;
    let kinds: &[_] = match frame.int()? {
        1 => &[WatchKind::Children],
        2 => &[WatchKind::Data],
        3 => &[WatchKind::Children, WatchKind::Data],
        _ => return Some(Err(Code::Unimplemented)),
    };
    Some(Ok(Request::CheckWatches { kinds, path, remove }))
}

fn set_watches(frame: &mut Reader<'_>) -> Option<Request> {
    let (since, mut reads) = (frame.long()?, Vec::new());
    for kind in [Read::Data, Read::Exists, Read::Children] {
        reads.extend(frame.list(|frame| frame.text().map(kind))?);
    }
    Some(Request::SetWatches { since, reads })
}

fn auth(frame: &mut Reader<'_>) -> Parsed<Request> {
    let (_type, scheme, secret) = (frame.int()?, frame.text()?, frame.text()?);
    Some(match &*scheme {
        "digest" => Ok(Request::Authenticate(credentials::digest(&secret))),
        // Every connection has this identity already.
        "ip" => Ok(Request::Ping),
        _ => Err(Code::AuthFailed),
    })
}

fn data(frame: &mut Reader<'_>) -> Option<Data> {
    Some(Data(frame.buffer()?.map(Vec::from)))
}

fn acl(frame: &mut Reader<'_>) -> Option<Acl> {
    frame
        .list(|frame| Some(Grant { permissions: frame.int()?, scheme: frame.text()?, id: frame.text()? }))
        .map(Acl::Custom)
}

fn version(frame: &mut Reader<'_>) -> Option<Option<i32>> {
    frame.int().map(|version| (version != -1).then_some(version))
}
