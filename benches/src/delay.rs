//! A network between the contestants and a server: whatever passes arrives a fixed time later.
//!
//! The proxy of the test kit decodes and logs each frame, which costs more time than a short delay. This one passes on
//! bytes. A delay does not limit the throughput: the next bytes are read while earlier ones are on their way. One thread
//! delivers for all connections, so that a fleet's network takes little processor time from the server and the contestants.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use crate::Result;

/// Bytes on their way. An empty packet ends its connection.
struct Packet {
    due: Instant,
    to: Arc<TcpStream>,
    bytes: Vec<u8>,
}

/// Starts the network and returns the address for the contestants. It lasts as long as this process.
pub(crate) fn start(server: String, round_trip: Duration) -> Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?.to_string();
    let (packets, receiver) = channel();
    thread::spawn(move || deliver(&receiver));
    thread::spawn(move || {
        for client in listener.incoming().map_while(std::result::Result::ok) {
            if let Err(error) = connect(client, &server, round_trip / 2, &packets) {
                eprintln!("bench: a connection through the delay failed: {error}");
            }
        }
    });
    Ok(address)
}

/// Asks Linux to end the sleep of this thread without the usual 50 microseconds of
/// tolerance. Where this is not possible, the delays are longer by so much.
fn wake_in_time() {
    let thread = std::fs::read_link("/proc/thread-self").unwrap_or_default();
    let id = thread.file_name().unwrap_or_default().to_string_lossy().into_owned();
    if let Err(error) = std::fs::write(format!("/proc/{id}/timerslack_ns"), "1") {
        eprintln!("bench: delays are longer by about 0.05 ms: {error}");
    }
}

fn connect(client: TcpStream, server: &str, one_way: Duration, packets: &Sender<Packet>) -> Result<()> {
    let server = TcpStream::connect(server)?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    for (from, to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
        let packets = packets.clone();
        thread::spawn(move || receive(from, &Arc::new(to), one_way, &packets));
    }
    Ok(())
}

fn receive(mut from: TcpStream, to: &Arc<TcpStream>, one_way: Duration, packets: &Sender<Packet>) {
    let mut buffer = vec![0; 64 * 1024];
    loop {
        // An error ends the connection like its orderly end.
        let length = from.read(&mut buffer).unwrap_or(0);
        let packet =
            Packet { due: Instant::now() + one_way, to: to.clone(), bytes: buffer[..length].to_vec() };
        if packets.send(packet).is_err() || length == 0 {
            break;
        }
    }
}

fn deliver(packets: &Receiver<Packet>) {
    wake_in_time();
    for Packet { due, to, bytes } in packets {
        thread::sleep(due.saturating_duration_since(Instant::now()));
        if bytes.is_empty() || (&*to).write_all(&bytes).is_err() {
            // An error means that the connection has already ended.
            drop(to.shutdown(Shutdown::Both));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_arrive_in_order_and_not_before_the_round_trip() {
        let echo = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = echo.local_addr().unwrap().to_string();
        thread::spawn(move || {
            let (mut connection, _) = echo.accept().unwrap();
            let mut same = connection.try_clone().unwrap();
            std::io::copy(&mut connection, &mut same)
        });
        let round_trip = Duration::from_millis(20);
        let mut stream = TcpStream::connect(start(address, round_trip).unwrap()).unwrap();
        let started = Instant::now();
        for number in 0..100 {
            stream.write_all(&[number]).unwrap();
        }
        let mut answer = [0; 100];
        stream.read_exact(&mut answer).unwrap();
        assert!(started.elapsed() >= round_trip);
        assert!(answer.iter().copied().eq(0..100));
    }
}
