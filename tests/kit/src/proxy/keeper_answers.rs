//! Gives ZooKeeper's answers the form and the numbers that the source of ClickHouse Keeper gives them.
//!
//! - The answer to the handshake does not say whether the server is read-only (`KeeperTCPHandler::sendHandshake`).
//! - In a multi-read, a member that failed has its own operation code and the error, and no body. In a multi, a container has its own
//!   code too (`ZooKeeperMultiResponse::writeImpl`).
//! - A node's `cversion` also grows when one of its children is written.

use std::collections::HashMap;

use super::imitation::members;
use crate::wire::{Decoder, Encoder, code};

/// The length of Keeper's answer to the handshake.
pub(super) const HANDSHAKE_LENGTH: usize = 36;

/// The length of a Stat, and the place of `cversion` in it.
const STAT_LENGTH: usize = 68;
const CVERSION: usize = 36;

/// The operation code of a member that failed.
const ERROR: i32 = -1;

/// The state of one imitated Keeper.
#[derive(Debug, Default)]
pub(super) struct KeeperAnswers {
    /// For each node, the number of writes to its children that were answered.
    child_writes: HashMap<String, i32>,
}

impl KeeperAnswers {
    /// Returns Keeper's answer to a request, of which `reply` is ZooKeeper's. `None` if they are the same.
    pub(super) fn answer(&mut self, request: &[u8], reply: &[u8]) -> Option<Vec<u8>> {
        let (mut request_body, mut body) = (Decoder(request), Decoder(reply));
        let (_xid, operation) = (request_body.int()?, request_body.int()?);
        let (xid, zxid, 0) = (body.int()?, body.long()?, body.int()?) else { return None };
        let mut answer = Encoder::default().int(xid).long(zxid).int(0);
        if !matches!(operation, code::MULTI | code::MULTI_READ) {
            answer.0.extend(self.result(operation, &request_body.text()?, &mut body)?);
            return Some(answer.0);
        }
        for (asked, path) in members(request) {
            let (answered, _done, error) = (body.int()?, body.flag()?, body.int()?);
            answer = match (answered, asked) {
                (ERROR, code::GET_DATA | code::GET_CHILDREN) => {
                    answer.int(asked).flag(false).int(body.int()?)
                }
                (ERROR, _) => answer.int(ERROR).flag(false).int(error).int(body.int()?),
                _ => {
                    let is_container = asked == code::CREATE_CONTAINER;
                    let mut answer =
                        answer.int(if is_container { asked } else { answered }).flag(false).int(0);
                    answer.0.extend(self.result(answered, &path, &mut body)?);
                    // Some versions of ZooKeeper leave it out.
                    if is_container && answered == code::CREATE {
                        answer.0.extend([0; STAT_LENGTH]);
                    }
                    answer
                }
            };
        }
        answer.0.extend(body.0);
        Some(answer.0)
    }

    /// Reads the result of an operation that succeeded, and returns it as Keeper has it.
    fn result(&mut self, operation: i32, path: &str, body: &mut Decoder<'_>) -> Option<Vec<u8>> {
        let start = body.0;
        match operation {
            code::CREATE | code::CREATE2 | code::CREATE_CONTAINER => {
                self.child_writes.remove(&body.text()?);
            }
            code::DELETE => drop(self.child_writes.remove(path)),
            code::SET_DATA => *self.child_writes.entry(path.rsplit_once('/')?.0.to_owned()).or_default() += 1,
            code::GET_DATA => drop(body.bytes()?),
            code::GET_CHILDREN => drop(body.texts()?),
            code::EXISTS | code::CHECK => {}
            _ => return None,
        }
        if matches!(operation, code::CREATE | code::DELETE | code::GET_CHILDREN | code::CHECK) {
            return Some(start[..start.len() - body.0.len()].to_vec());
        }
        let cversion = body.stat()?.cversion.wrapping_add(self.child_writes.get(path).copied().unwrap_or(0));
        let mut result = start[..start.len() - body.0.len()].to_vec();
        let at = result.len() - STAT_LENGTH + CVERSION;
        result[at..at + 4].copy_from_slice(&cversion.to_be_bytes());
        Some(result)
    }
}
