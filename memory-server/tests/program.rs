//! The program, driven as a test in C would drive it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

const PROGRAM: &str = env!("CARGO_BIN_EXE_zkcoord-memory-server");

#[test]
fn it_follows_commands_until_its_input_closes() {
    let mut server = Command::new(PROGRAM)
        .args(["--port", "0", "--control"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(server.stdout.take().unwrap()).lines().map(Result::unwrap);
    let address = lines.next().unwrap();
    let mut ask = |command: &str| {
        writeln!(server.stdin.as_ref().unwrap(), "{command}").unwrap();
        lines.next().unwrap()
    };

    // A handshake of zeros opens a session, here with a timeout of a minute.
    let (mut client, mut response) = (TcpStream::connect(&address).unwrap(), [0; 41]);
    client.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    client.write_all([28, 0, 0, 0, 60_000, 0, 0, 0].map(i32::to_be_bytes).as_flattened()).unwrap();
    client.read_exact(&mut response).unwrap();
    let session = i64::from_be_bytes(response[12..20].try_into().unwrap());
    assert_eq!(ask(&format!("expire {session}")), "ok");
    assert_eq!(client.read(&mut response).unwrap(), 0);
    assert!(ask(&format!("expire {session:#x}")).ends_with("does not know it"));

    assert_eq!(["pause", "resume", "stop"].map(&mut ask), ["ok"; 3]);
    assert!(TcpStream::connect(&address).is_err());
    assert_eq!(ask("start"), "ok");
    assert!(TcpStream::connect(&address).is_ok());
    assert!(ask("restart").starts_with("error: unknown command"));
    assert!(server.wait().unwrap().success());
}

#[test]
fn it_explains_why_it_does_not_start() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    for (port, code, message) in [(&*port, 69, "in use"), ("65536", 64, "from 0 to 65535")] {
        let output = Command::new(PROGRAM).args(["--control", "--port", port]).output().unwrap();
        assert_eq!(output.status.code(), Some(code));
        assert!(String::from_utf8_lossy(&output.stderr).contains(message));
    }
}
