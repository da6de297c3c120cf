//! Reads the operations inside a multi.

use crate::wire::{Decoder, code};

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
