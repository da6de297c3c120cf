//! Servers that a proxy can imitate in front of a real ZooKeeper.
//!
//! ClickHouse Keeper comes in three generations of feature flags, named by the year of a release that has them. Each closes the connection at
//! an operation that it lacks, also inside a multi. It opens a new session at every handshake, and keeps the old one until its timeout.
//! `keeper_answers.rs` has the form of its answers. The imitation lacks its nodes below `/keeper`, its Raft, and a clock for each server.

use crate::Error;
use crate::wire::{Decoder, code};

/// A kind of server that lacks operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Imitation {
    /// ClickHouse Keeper without multi-reads, the removal of watches, containers and `create2`.
    Keeper22,
    /// ClickHouse Keeper with multi-reads.
    Keeper25,
    /// ClickHouse Keeper with multi-reads, the removal of watches and containers, and still without `create2`.
    Keeper26,
    /// ZooKeeper 3.4. It answers an operation that it does not know with an error, ahead of earlier requests, and closes the
    /// connection.
    ZooKeeper34,
}

impl Imitation {
    /// The generations of ClickHouse Keeper.
    pub const KEEPERS: [Imitation; 3] = [Imitation::Keeper22, Imitation::Keeper25, Imitation::Keeper26];

    /// Returns the imitation with this name: `keeper-22`, `keeper-25`, `keeper-26` or `3.4`.
    pub fn from_name(name: &str) -> Result<Imitation, Error> {
        match name {
            "keeper-22" => Ok(Imitation::Keeper22),
            "keeper-25" => Ok(Imitation::Keeper25),
            "keeper-26" => Ok(Imitation::Keeper26),
            "3.4" => Ok(Imitation::ZooKeeper34),
            _ => Err(Error::new(format!("unknown imitation {name:?}"))),
        }
    }

    pub(super) fn is_keeper(self) -> bool {
        Imitation::KEEPERS.contains(&self)
    }

    /// Returns the operations that the server does not know.
    pub(super) fn lacks(self) -> &'static [i32] {
        match self {
            // 15 is create2, 17 and 18 check and remove watches, 19 to 21 are about containers and times to live, 22 is the
            // multi-read, and from 101 on they set watches and count nodes.
            Imitation::Keeper22 => &[15, 17, 18, 19, 20, 21, 22, 101, 103, 104, 105, 106],
            Imitation::Keeper25 => &[15, 17, 18, 19, 20, 21, 101, 103, 104, 105, 106],
            Imitation::Keeper26 => &[15, 20, 21, 103, 104],
            // All that came with 3.5 and 3.6.
            Imitation::ZooKeeper34 => &[
                code::CREATE2,
                16,
                17,
                18,
                code::CREATE_CONTAINER,
                20,
                21,
                code::MULTI_READ,
                103,
                104,
                105,
                106,
            ],
        }
    }

    /// Returns the server's answer to the command `srvr`.
    pub(super) fn status(self) -> String {
        let version = match self {
            Imitation::Keeper22 => "ClickHouse Keeper version: v22.3.1.1-lts",
            Imitation::Keeper25 => "ClickHouse Keeper version: v25.8.1.1-lts",
            Imitation::Keeper26 => "ClickHouse Keeper version: v26.9.1.1-stable",
            Imitation::ZooKeeper34 => {
                "Zookeeper version: 3.4.14-4c25d480e66aadd371de8bd2fd8da255ac140bcf, built on 03/06/2019 16:18 GMT"
            }
        };
        format!(
            "{version}\nLatency min/avg/max: 0/0/0\nReceived: 1\nSent: 0\nConnections: 1\nOutstanding: 0\nZxid: 0x0\n\
             Mode: standalone\nNode count: 4\n"
        )
    }
}

/// Returns the operations in a request: its own code, and those of its members if it is a multi.
pub(super) fn operations(frame: &[u8]) -> Vec<i32> {
    let own = frame.get(4..).and_then(|body| Decoder(body).int());
    own.into_iter().chain(members(frame).into_iter().map(|(code, _)| code)).collect()
}

/// Returns the operation and the path of each member of a multi or a multi-read. Other requests have none.
pub(super) fn members(frame: &[u8]) -> Vec<(i32, String)> {
    let mut body = Decoder(frame);
    match body.int().and_then(|_xid| body.int()) {
        Some(code::MULTI | code::MULTI_READ) => std::iter::from_fn(|| member(&mut body)).collect(),
        _ => Vec::new(),
    }
}

/// Reads one member. `None` at the end.
fn member(body: &mut Decoder<'_>) -> Option<(i32, String)> {
    let code = body.int()?;
    let (header, rest) = body.0.split_at_checked(5)?;
    body.0 = rest;
    if header[0] != 0 {
        return None;
    }
    let path = body.text()?;
    match code {
        code::CREATE | code::CREATE2 | code::CREATE_CONTAINER => {
            body.bytes()?;
            for _ in 0..body.int()? {
                body.int()?;
                body.bytes()?;
                body.bytes()?;
            }
            body.int()?;
        }
        code::SET_DATA => {
            body.bytes()?;
            body.int()?;
        }
        code::GET_DATA | code::GET_CHILDREN => drop(body.flag()?),
        // Delete and check.
        _ => drop(body.int()?),
    }
    Some((code, path))
}
