//! The property that a test and the fuzz target check for arbitrary input.

use crate::ensemble::Standalone;

use crate::jute::{Reader, Writer};
use crate::requests::op;
use crate::service::Service;

/// Checks that the response to `input` does not depend on how it is split into packets, and that another client is still served.
pub fn check(input: &[u8]) {
    assert_eq!(respond(input, usize::MAX), respond(input, 3));
}

/// Returns valid conversations to mutate.
pub fn samples() -> Vec<Vec<u8>> {
    let acl = |out: Writer| out.int(2).int(31).text("auth").text("").int(1).text("ip").text("127.0.0.0/8");
    let create = |out: Writer, path, flags| acl(out.text(path).text("data")).int(flags);
    let member = |out: Writer, op| out.int(op).flag(false).int(-1);
    let end = |out: Writer| out.int(-1).flag(true).int(-1);
    let opening = [
        handshake(),
        request(op::AUTH).int(0).text("digest").text("user:password").finish(),
        create(request(op::CREATE_CONTAINER), "/a", 4).finish(),
        request(op::GET_CHILDREN2).text("/a").flag(true).finish(),
    ];
    let create_in_multi = create(member(request(op::MULTI), op::CREATE2), "/a/é", 1);
    let requests = [
        create(request(op::CREATE), "/a/", 3),
        request(op::SET_DATA).text("/a").buffer(None).int(0),
        request(op::DELETE).text("/a").int(-1),
        acl(request(op::SET_ACL).text("/a")).int(0),
        request(op::GET_ACL).text("/a"),
        end(member(create_in_multi, op::CHECK).text("/a").int(0)),
        end(member(request(op::MULTI_READ), op::GET_DATA).text("/a").flag(false)),
        request(op::SET_WATCHES).long(0).int(1).text("/a").int(1).text("/b").int(1).text("/"),
        request(op::REMOVE_WATCHES).text("/a").int(3),
        request(op::SYNC).text("/"),
    ];
    requests
        .map(|middle| [opening.concat(), middle.finish(), request(op::CLOSE_SESSION).finish()].concat())
        .into()
}

/// Returns the output for `input`, and whether the connection was closed.
fn respond(input: &[u8], packet_size: usize) -> (Vec<u8>, bool) {
    let (bystander, sender) = (0, 1);
    let mut service = Service::new(Standalone::new(250, 60_000, 0));
    service.receive(bystander, &handshake());
    service.connection(bystander).output.clear();
    input.chunks(packet_size).for_each(|packet| service.receive(sender, packet));

    // A fuzzer can learn the bystander's password, and then take over its session as any client could.
    if !input.windows(16).any(|bytes| bytes == crate::credentials::password(1)) {
        service.receive(bystander, &request(op::SYNC).text("/").finish());
        let mut response = Reader(service.connection(bystander).output.make_contiguous());
        let (_length, xid, _zxid, error) = (response.int(), response.int(), response.long(), response.int());
        assert_eq!((xid, error), (Some(1), Some(0)));
    }
    let connection = service.connection(sender);
    (connection.output.clone().into(), connection.is_closing)
}

fn handshake() -> Vec<u8> {
    Writer::default().int(0).long(0).int(10_000).long(0).buffer(Some(&[0; 16])).finish()
}

fn request(op: i32) -> Writer {
    Writer::default().int(1).int(op)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_request_of_the_samples_succeeds() {
        for sample in samples() {
            let (output, _) = respond(&sample, usize::MAX);
            let mut output = Reader(&output);
            let frames = std::iter::from_fn(|| output.buffer()?);
            let successes = frames.filter(|frame| frame[..4] == [0, 0, 0, 1] && frame[12..16] == [0; 4]);
            assert_eq!(successes.count(), 5, "{}", sample.escape_ascii());
        }
    }

    #[test]
    fn damaged_input_affects_only_its_own_connection() {
        let (samples, mut random) = (samples(), fastrand::Rng::with_seed(0));
        for _ in 0..5000 {
            let mut input = random.choice(&samples).unwrap().clone();
            for _ in 0..random.u8(1..4) {
                let (at, any) = (random.usize(..input.len()), random.u8(..));
                match random.u8(..8) {
                    0 => input.truncate(at + 1),
                    1 => input.insert(at, any),
                    _ => input[at] = random.choice([0, 1, b'/', 0x7f, 0xff, any]).unwrap(),
                }
            }
            check(&input);
        }
    }

    #[test]
    fn a_malformed_or_oversized_frame_closes_the_connection() {
        let (greeting, is_closed) = respond(&handshake(), usize::MAX);
        assert!(!is_closed);
        let endless_list = request(op::SET_WATCHES).long(0).int(i32::MAX).finish();
        for frame in
            [vec![0, 0x10, 0, 0], vec![0xff; 4], vec![0; 4], request(op::DELETE).finish(), endless_list]
        {
            assert_eq!(respond(&[handshake(), frame].concat(), usize::MAX), (greeting.clone(), true));
        }
    }

    #[test]
    fn an_unknown_opcode_is_unimplemented() {
        let (output, is_closed) = respond(&[handshake(), request(106).finish()].concat(), usize::MAX);
        assert!(output.ends_with(&(-6_i32).to_be_bytes()) && !is_closed);
    }
}
