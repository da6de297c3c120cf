//! Counts what clients and servers send each other, except pings and handshakes. Sizes follow `zookeeper.jute`.

use zkcoord_memory_server::ensemble::{Grant, Read, Request, Response, ToClient, ToServer};

use crate::client::PING;
use crate::with;

/// The prefix of a frame, string, buffer or list.
const LENGTH: usize = 4;
const REPLY_HEADER: usize = 16;
const MULTI_HEADER: usize = 9;
const STAT: usize = 68;

#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    pub requests: usize,
    /// The sum of both directions.
    pub bytes: usize,
}

/// Returns the traffic of all hosts since the last call.
pub fn take() -> Traffic {
    with(|world| std::mem::take(&mut world.traffic))
}

impl Traffic {
    pub(crate) fn count_sent(&mut self, message: &ToServer) {
        if let ToServer::Request { xid, request } = message
            && *xid != PING
        {
            self.requests += 1;
            self.bytes += LENGTH + request_bytes(request);
        }
    }

    pub(crate) fn count_received(&mut self, message: &ToClient) {
        let body = match message {
            ToClient::Response { xid, result } if *xid != PING => result.as_ref().map_or(0, response_bytes),
            ToClient::Event { path, .. } => 8 + string(path),
            _ => return,
        };
        self.bytes += LENGTH + REPLY_HEADER + body;
    }
}

fn request_bytes(request: &Request) -> usize {
    let read_bytes = |read: &Read| string(&read.watch().1) + usize::from(!matches!(read, Read::Acl(_)));
    // `Request::bytes` covers the header, and the body of a write.
    request.bytes()
        + match request {
            Request::Read { read, .. } => read_bytes(read),
            Request::MultiRead(reads) => multi(reads.iter().map(read_bytes)),
            Request::RemoveWatch(_, path) => string(path) + 4,
            _ => 0,
        }
}

fn response_bytes(response: &Response) -> usize {
    const ERROR: usize = 4;
    let list = |names: &[String]| LENGTH + names.iter().map(|name| string(name)).sum::<usize>();
    let grant_bytes = |grant: &Grant| 4 + string(&grant.scheme) + string(&grant.id);
    match response {
        Response::Done => 0,
        Response::Created(path, _) => string(path) + STAT,
        Response::Stat(_) => STAT,
        Response::Data(data, _) => LENGTH + data.bytes().len() + STAT,
        Response::Children(names) => list(names),
        Response::ChildrenAndStat(names, _) => list(names) + STAT,
        Response::Acl(grants, _) => LENGTH + grants.iter().map(grant_bytes).sum::<usize>() + STAT,
        Response::Multi(Ok(results)) => multi(results.iter().map(response_bytes)),
        // The model leaves out the members after the one that failed.
        Response::Multi(Err((failed, _))) => multi((0..=*failed).map(|_| ERROR)),
        Response::MultiRead(results) => {
            multi(results.iter().map(|result| result.as_ref().map_or(ERROR, response_bytes)))
        }
    }
}

fn string(text: &str) -> usize {
    LENGTH + text.len()
}

fn multi(members: impl Iterator<Item = usize>) -> usize {
    members.map(|bytes| MULTI_HEADER + bytes).sum::<usize>() + MULTI_HEADER
}
