//! The model's messages as the bytes of ZooKeeper's protocol (`zookeeper.jute`).

use std::collections::VecDeque;

use zkcoord_memory_server::ensemble::{
    Code, Event, Mode, Read, Request, Response, Stat, ToClient, WatchKind, Write,
};
use zkcoord_testkit::wire::{Decoder, Encoder, code};

pub(crate) const CHECK: i32 = 13;
pub(crate) const REMOVE_WATCHES: i32 = 18;
pub(crate) const AUTH: i32 = 100;
/// The type of a member of a multi that has failed, or was not tried.
const ERROR: i32 = -1;
const EVENT_XID: i32 = -1;
const PING_XID: i32 = -2;
const AUTH_XID: i32 = -4;

pub(crate) fn authentication(user: &str) -> Vec<u8> {
    let (name, _digest) = user.split_once(':').unwrap();
    Encoder::default().int(AUTH_XID).int(AUTH).int(0).text("digest").text(&format!("{name}:password")).0
}

pub(crate) fn request(xid: i32, request: &Request) -> Vec<u8> {
    let body = Encoder::default();
    let (code, body) = match request {
        Request::Write(one) => write(one),
        Request::Multi(all) => (code::MULTI, multi(all.iter().map(write))),
        Request::Read { read: one, watch } => read(one, *watch),
        Request::MultiRead(all) => (code::MULTI_READ, multi(all.iter().map(|one| read(one, false)))),
        Request::RemoveWatch(WatchKind::Children, path) => (REMOVE_WATCHES, body.text(path).int(1)),
        Request::RemoveWatch(WatchKind::Data, path) => (REMOVE_WATCHES, body.text(path).int(2)),
        Request::Sync => (code::SYNC, body.text("/")),
        Request::Ping => (code::PING, body),
        Request::CloseSession => (code::CLOSE_SESSION, body),
        other => unreachable!("only frames.rs sends {other:?}"),
    };
    [Encoder::default().int(xid).int(code).0, body.0].concat()
}

pub(crate) fn multi(members: impl Iterator<Item = (i32, Encoder)>) -> Encoder {
    let all = members.fold(Encoder::default(), |all, (code, body)| {
        Encoder([all.int(code).flag(false).int(-1).0, body.0].concat())
    });
    all.int(-1).flag(true).int(-1)
}

fn write(write: &Write) -> (i32, Encoder) {
    let body = Encoder::default();
    match write {
        Write::Create { path, data, mode, acl } => {
            let entries = acl.grants();
            let body = body.text(path).bytes(data.bytes()).int(entries.len() as i32);
            let body = entries
                .iter()
                .fold(body, |body, grant| body.int(grant.permissions).text(&grant.scheme).text(&grant.id));
            match mode {
                Mode::Persistent => (code::CREATE2, body.int(0)),
                Mode::Ephemeral => (code::CREATE2, body.int(1)),
                Mode::PersistentSequential => (code::CREATE2, body.int(2)),
                Mode::EphemeralSequential => (code::CREATE2, body.int(3)),
                Mode::Container => (code::CREATE_CONTAINER, body.int(4)),
            }
        }
        Write::Set { path, data, version } => {
            (code::SET_DATA, body.text(path).bytes(data.bytes()).int(version.unwrap_or(-1)))
        }
        Write::Delete { path, version } => (code::DELETE, body.text(path).int(version.unwrap_or(-1))),
        Write::Check { path, version } => (CHECK, body.text(path).int(version.unwrap_or(-1))),
        other => unreachable!("only frames.rs sends {other:?}"),
    }
}

fn read(read: &Read, watch: bool) -> (i32, Encoder) {
    let (code, path) = match read {
        Read::Exists(path) => (code::EXISTS, path),
        Read::Data(path) => (code::GET_DATA, path),
        Read::Children(path) => (code::GET_CHILDREN, path),
        other => unreachable!("only frames.rs sends {other:?}"),
    };
    (code, Encoder::default().text(path).flag(watch))
}

/// Decodes an event, or the response to the first of the unanswered requests.
pub(crate) fn message(
    frame: &mut Decoder<'_>,
    unanswered: &mut VecDeque<(i32, Request)>,
) -> Option<ToClient> {
    let (number, _zxid, failure) = (frame.int()?, frame.long()?, frame.int()?);
    if number == EVENT_XID {
        let events = [Event::Created, Event::Deleted, Event::DataChanged, Event::ChildrenChanged];
        let (event, _state) = (events[frame.int()? as usize - 1], frame.int()?);
        return Some(ToClient::Event { path: frame.text()?, event });
    }
    let (xid, request) = unanswered.pop_front()?;
    assert_eq!(number, if matches!(request, Request::Ping) { PING_XID } else { xid });
    let result = match request {
        _ if failure != 0 => Err(error(failure)),
        Request::Write(one) => Ok(response(write(&one).0, frame)?),
        Request::Read { read: one, .. } => Ok(response(read(&one, false).0, frame)?),
        Request::Multi(_) => {
            let members = members(frame)?;
            // The members before the one that failed have the error 0.
            let failed = members.iter().enumerate().find_map(|(index, member)| match member {
                Err(number) if *number != 0 => Some((index, error(*number))),
                _ => None,
            });
            Ok(Response::Multi(failed.map_or_else(|| Ok(members.into_iter().flatten().collect()), Err)))
        }
        Request::MultiRead(_) => {
            Ok(Response::MultiRead(members(frame)?.into_iter().map(|member| member.map_err(error)).collect()))
        }
        _ => Ok(Response::Done),
    };
    Some(ToClient::Response { xid, result })
}

fn members(frame: &mut Decoder<'_>) -> Option<Vec<Result<Response, i32>>> {
    let mut members = Vec::new();
    loop {
        match (frame.int()?, frame.flag()?, frame.int()?) {
            (_, true, _) => return Some(members),
            (ERROR, ..) => members.push(Err(frame.int()?)),
            (code, ..) => members.push(Ok(response(code, frame)?)),
        }
    }
}

fn response(code: i32, frame: &mut Decoder<'_>) -> Option<Response> {
    Some(match code {
        code::CREATE => Response::Created(frame.text()?, Stat::default()),
        code::CREATE2 | code::CREATE_CONTAINER => Response::Created(frame.text()?, stat(frame)?),
        code::SET_DATA | code::EXISTS => Response::Stat(stat(frame)?),
        code::GET_DATA => Response::Data(frame.bytes()?.into(), stat(frame)?),
        code::GET_CHILDREN => {
            let mut names = frame.texts()?;
            names.sort();
            Response::Children(names)
        }
        _ => Response::Done,
    })
}

fn stat(frame: &mut Decoder<'_>) -> Option<Stat> {
    Some(Stat {
        czxid: frame.long()?,
        mzxid: frame.long()?,
        ctime: frame.long()?,
        mtime: frame.long()?,
        version: frame.int()?,
        cversion: frame.int()?,
        aversion: frame.int()?,
        owner: frame.long()?,
        data_length: frame.int()?,
        children: frame.int()?,
        pzxid: frame.long()?,
    })
}

fn error(number: i32) -> Code {
    match number {
        -101 => Code::NoNode,
        -102 => Code::NoAuth,
        -103 => Code::BadVersion,
        -108 => Code::NoChildrenForEphemerals,
        -110 => Code::NodeExists,
        -111 => Code::NotEmpty,
        -112 => Code::SessionExpired,
        -114 => Code::InvalidAcl,
        -118 => Code::SessionMoved,
        -121 => Code::NoWatcher,
        -125 => Code::QuotaExceeded,
        _ => panic!("the model does not have the error {number}"),
    }
}
