//! A property test for the transport's response checker. The input is the byte stream that a server sends in response to a
//! fixed series of requests.
//!
//! Accepted frames must pass through unchanged, however the stream is split into chunks. After a frame is rejected, nothing
//! more may pass.

use std::ops::Range;

use zkcoord_platform::Checker;

use crate::error::{Error, ErrorCode, Result};

pub(super) fn samples() -> Vec<Vec<u8>> {
    vec![conversation().into_iter().flat_map(|(_, answer)| answer).collect()]
}

pub(super) fn check(input: &[u8]) -> Result<()> {
    let (frames, is_refused) = receive(input, input.len().max(1));
    for piece in [1, 13] {
        assert_eq!(receive(input, piece), (frames, is_refused), "in pieces of {piece}");
    }
    if is_refused { Err(Error::new(ErrorCode::ConnectionLost, "refused")) } else { Ok(()) }
}

/// Feeds `input` to the checker in chunks of `piece` bytes. Returns the number of complete frames that it accepts, and whether
/// it rejects any.
fn receive(input: &[u8], piece: usize) -> (usize, bool) {
    let (mut checker, mut sent) = (Checker::default(), Vec::new());
    for (request, _) in conversation() {
        checker.send(&request, &mut sent).expect("a valid request");
    }
    // The transport XORs request numbers with a mask for each connection, so the responses need the same mask. Read it from the
    // first request after the handshake, whose number is 0.
    let mask = &sent[frames(&sent)[1].clone()][..4];
    let mut bytes = input.to_vec();
    for frame in frames(input).into_iter().skip(1) {
        let frame = &mut bytes[frame.start..frame.end.min(input.len())];
        if frame.first().is_some_and(|first| *first < 0x80) {
            frame.iter_mut().zip(mask).for_each(|(byte, mask)| *byte ^= mask);
        }
    }
    let (mut passed, mut is_refused) = (Vec::new(), false);
    for piece in bytes.chunks_mut(piece) {
        let count = checker.receive(piece).unwrap_or(0);
        assert!(count == 0 || !is_refused, "bytes pass after a refusal");
        passed.extend_from_slice(&piece[..count]);
        is_refused |= count < piece.len();
    }
    assert!(input.starts_with(&passed), "the bytes were changed");
    (frames(&passed).iter().filter(|frame| frame.end <= passed.len()).count(), is_refused)
}

/// Returns the byte range of each frame, without its length prefix. The last range may extend past the end of `bytes`.
fn frames(bytes: &[u8]) -> Vec<Range<usize>> {
    let at = |start: usize| {
        let length = u32::from_be_bytes(*bytes.get(start..)?.first_chunk()?);
        Some(start + 4..start + 4 + length as usize)
    };
    std::iter::successors(at(0), |frame| at(frame.end)).collect()
}

/// Returns a request of each kind, paired with a valid response.
fn conversation() -> Vec<(Vec<u8>, Vec<u8>)> {
    let int = |number: i32| number.to_be_bytes().to_vec();
    let long = |number: i64| number.to_be_bytes().to_vec();
    let sized = |fields: &[&[u8]]| [int(fields.concat().len() as i32), fields.concat()].concat();
    let text = |text: &str| sized(&[text.as_bytes()]);
    let stat = |zxid| [long(zxid), long(zxid), vec![0; 52]].concat();
    let exchange = |number, operation, request: &[&[u8]], answer: &[&[u8]]| {
        let request = sized(&[&int(number), &int(operation), &request.concat()]);
        (request, sized(&[&int(number), &long(1), &int(0), &answer.concat()]))
    };
    let member = |operation, fields: &[u8]| [&int(operation)[..], &[0], &int(0), fields].concat();
    let (path, password, end) = (text("/a"), text("0123456789abcdef"), [int(-1), vec![1], int(-1)].concat());
    let (acl, names) =
        ([int(1), int(31), text("world"), text("anyone")].concat(), [int(1), text("b")].concat());
    let create = [&text("/a-")[..], &text("data"), &acl, &int(3)].concat();
    let created = |zxid| [text("/a-0000000007"), stat(zxid)].concat();
    let (delete, read) = ([&path[..], &int(-1)].concat(), [&path[..], &[0]].concat());
    let data = [text("data"), stat(1)].concat();
    let event = sized(&[&int(-1), &long(-1), &int(0), &int(2), &int(3), &path]);
    let (watch, watched) = exchange(0, 4, &[&path, &[1]], &[&data]);
    vec![
        (
            sized(&[&int(0), &long(0), &int(6000), &long(0), &password, &[0]]),
            sized(&[&int(0), &int(6000), &long(7), &password, &[0]]),
        ),
        (watch, [watched, event].concat()),
        exchange(1, 12, &[&read], &[&names, &stat(1)]),
        exchange(2, 15, &[&create], &[&created(2)]),
        exchange(
            3,
            14,
            &[&member(15, &create), &member(2, &delete), &end],
            &[&member(15, &created(3)), &member(2, &[]), &end],
        ),
        exchange(
            4,
            22,
            &[&member(4, &read), &member(8, &read), &end],
            &[&member(4, &data), &member(8, &names), &end],
        ),
        exchange(5, 6, &[&path], &[&acl, &stat(1)]),
        exchange(-2, 11, &[], &[]),
    ]
}
