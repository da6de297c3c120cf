//! Encodes what the server sends.

use std::cmp::Ordering;

use crate::ensemble::{Code, Event, Millis, Response, SessionId, Standalone, Stat};

use crate::credentials;
use crate::jute::Writer;
use crate::requests::{Header, op};

/// Clients choose their features by the version, so it begins with that of the ZooKeeper that the model follows.
const VERSION: &str = concat!("3.9.2-zkcoord-memory-server-", env!("CARGO_PKG_VERSION"));
const EVENT_XID: i32 = -1;
const STATE_CONNECTED: i32 = 3;
/// The error for the members of a multi after the one that failed.
const RUNTIME_INCONSISTENCY: i32 = -2;

pub(crate) fn connected(session: SessionId, timeout: Millis) -> Vec<u8> {
    handshake(session, timeout, &credentials::password(session))
}

pub(crate) fn expired() -> Vec<u8> {
    handshake(0, 0, &[0; 16])
}

pub(crate) fn event(path: &str, event: Event) -> Vec<u8> {
    let kind = match event {
        Event::Created => 1,
        Event::Deleted => 2,
        Event::DataChanged => 3,
        Event::ChildrenChanged => 4,
    };
    Writer::default().int(EVENT_XID).long(-1).int(0).int(kind).int(STATE_CONNECTED).text(path).finish()
}

pub(crate) fn response(request: &Header, zxid: i64, result: &Result<Response, Code>) -> Vec<u8> {
    let out = Writer::default().int(request.xid).long(if request.op == op::AUTH { 0 } else { zxid });
    match result {
        Ok(response) => body(out.int(0), request, response).finish(),
        Err(code) => out.int(*code as i32).finish(),
    }
}

pub(crate) fn four_letter_word(word: &[u8], model: &Standalone) -> String {
    match word {
        b"ruok" => "imok".into(),
        b"isro" => "rw".into(),
        b"envi" => format!("Environment:\nzookeeper.version={VERSION}\n"),
        b"srvr" => {
            let (zxid, nodes) = (model.last_zxid(), model.tree().nodes().len());
            format!("Zookeeper version: {VERSION}\nZxid: {zxid:#x}\nMode: standalone\nNode count: {nodes}\n")
        }
        _ => format!("{} is not implemented by the in-memory server.\n", word.escape_ascii()),
    }
}

fn handshake(session: SessionId, timeout: Millis, password: &[u8]) -> Vec<u8> {
    Writer::default().int(0).int(timeout as i32).long(session).buffer(Some(password)).flag(false).finish()
}

fn body(out: Writer, request: &Header, response: &Response) -> Writer {
    match response {
        Response::Done if request.op == op::SYNC => out.text(&request.path),
        Response::Done => out,
        Response::Created(path, _) if request.op == op::CREATE => out.text(path),
        Response::Created(path, stat) => with_stat(out.text(path), stat),
        Response::Stat(stat) => with_stat(out, stat),
        Response::Data(data, stat) => with_stat(out.buffer(data.0.as_deref()), stat),
        Response::Children(names) => out.list(names, Writer::text),
        Response::ChildrenAndStat(names, stat) => with_stat(out.list(names, Writer::text), stat),
        Response::Acl(grants, stat) => {
            let out =
                out.list(grants, |out, grant| out.int(grant.permissions).text(&grant.scheme).text(&grant.id));
            with_stat(out, stat)
        }
        Response::Multi(Ok(results)) => multi(out, request, results.iter().map(Ok)),
        Response::Multi(Err((failed, code))) => {
            let errors = (0..request.members.len()).map(|index| match index.cmp(failed) {
                Ordering::Less => Err(0),
                Ordering::Equal => Err(*code as i32),
                Ordering::Greater => Err(RUNTIME_INCONSISTENCY),
            });
            multi(out, request, errors)
        }
        Response::MultiRead(results) => {
            multi(out, request, results.iter().map(|result| result.as_ref().map_err(|code| *code as i32)))
        }
    }
}

fn multi<'a>(
    mut out: Writer,
    request: &Header,
    results: impl Iterator<Item = Result<&'a Response, i32>>,
) -> Writer {
    for (&op, result) in request.members.iter().zip(results) {
        let op = if op == op::CREATE_CONTAINER { op::CREATE2 } else { op };
        out = match result {
            Ok(response) => {
                body(out.int(op).flag(false).int(0), &Header { op, ..Header::default() }, response)
            }
            Err(error) => out.int(-1).flag(false).int(error).int(error),
        };
    }
    out.int(-1).flag(true).int(-1)
}

fn with_stat(out: Writer, stat: &Stat) -> Writer {
    let out = out.long(stat.czxid).long(stat.mzxid).long(stat.ctime).long(stat.mtime);
    let out = out.int(stat.version).int(stat.cversion).int(stat.aversion);
    out.long(stat.owner).int(stat.data_length).int(stat.children).long(stat.pzxid)
}
