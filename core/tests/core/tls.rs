//! Encrypted connections to a server that requires client certificates.
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use crate::support::{OUTLASTING_SESSION, SESSION, TIMEOUT, all_at_once, fresh_root, in_own_process};
use zkcoord::{Acl, Client, ClientBuilder, Error, ErrorCode, State, Tls};
use zkcoord_testkit::{Certificates, Observer, ZooKeeper, eventually, refusing_address, shared_tls};

/// The connect timeout of a client that is refused. A server's first refusal is slow, and the reason takes a second handshake.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(8);

pub(crate) fn certificates() -> &'static Certificates {
    shared_tls().certificates().unwrap()
}

/// The options of a client that a server with these certificates accepts.
fn accepted(made: &Certificates) -> Tls {
    Tls::new().ca(made.ca()).cert(made.cert()).key(made.key())
}

/// The server's address with a host name that does not match its certificate.
fn misnamed() -> String {
    shared_tls().secure_hosts().replace("localhost", "127.0.0.1")
}

fn builder(hosts: &str) -> ClientBuilder {
    Client::builder(hosts).session_timeout(SESSION).connect_timeout(REFUSAL_TIMEOUT)
}

fn connected(builder: ClientBuilder) -> Client {
    builder.connect_timeout(TIMEOUT).connect().wait().unwrap()
}

/// Returns the message with which connecting fails.
fn connect_error(builder: ClientBuilder) -> String {
    let error = builder.connect().wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::ConnectionLost, "{error}");
    error.message().to_owned()
}

#[test]
fn a_client_with_a_certificate_locks_and_counts() {
    let hosts = format!("{}{}", shared_tls().secure_hosts(), fresh_root());
    let client = connected(builder(&hosts).tls(accepted(certificates())));
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    assert!(client.mutex("/lock").try_acquire().wait().unwrap().is_none());
    assert_eq!(client.counter("/counter").add(3).wait().unwrap(), 3);
    guard.release().wait().unwrap();
    client.close().timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn many_large_requests_at_once_succeed() {
    let root = fresh_root();
    let hosts = format!("{}{root}", shared_tls().secure_hosts());
    let client = connected(builder(&hosts).session_timeout(TIMEOUT).tls(accepted(certificates())));
    let guards = all_at_once((0..400).map(|n| client.mutex(format!("/locks/{n}")).acquire()).collect());
    let data = |n: usize| vec![n as u8; 300_000];
    let writes = (0..8).map(|n| guards[n].create(format!("/{n}"), data(n))).collect();
    all_at_once::<()>(writes);
    let observer = Observer::connect(&shared_tls().hosts()).unwrap();
    for n in 0..8 {
        assert!(observer.data(&format!("{root}/{n}")).unwrap().unwrap().0 == data(n), "{n}");
    }
}

#[test]
fn servers_of_an_unknown_authority_are_refused() {
    let stranger = accepted(certificates()).ca(certificates().stranger());
    for tls in [stranger.clone(), stranger.verify_hostname(false)] {
        let message = connect_error(builder(&shared_tls().secure_hosts()).tls(tls));
        assert!(message.contains("failed the TLS handshake: UnknownIssuer"), "{message}");
        assert!(message.contains("stranger.pem"), "{message}");
    }
    // The same goes for an authority that this system does not trust.
    let message = connect_error(builder(&format!("tcp+tls://{}", shared_tls().secure_hosts())));
    assert!(message.contains("failed the TLS handshake: UnknownIssuer"), "{message}");
}

#[test]
fn a_slow_server_of_an_unknown_authority_is_named_as_such() {
    const DELAY: Duration = Duration::from_millis(1200);
    let (listener, upstream) = (TcpListener::bind("127.0.0.1:0").unwrap(), misnamed());
    let address = format!("localhost:{}", listener.local_addr().unwrap().port());
    // Each connection waits before it is passed on.
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let upstream = upstream.clone();
            thread::spawn(move || {
                thread::sleep(DELAY);
                let server = TcpStream::connect(upstream).unwrap();
                thread::scope(|scope| {
                    for (mut from, mut to) in [(&client, &server), (&server, &client)] {
                        scope.spawn(move || (io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
                    }
                });
            });
        }
    });
    let stranger = accepted(certificates()).ca(certificates().stranger());
    let message = connect_error(builder(&address).connect_timeout(DELAY + REFUSAL_TIMEOUT).tls(stranger));
    assert!(message.contains("failed the TLS handshake: UnknownIssuer"), "{message}");
}

/// Copies a stream, and delays each piece by what `delay` says at its arrival.
fn relay(mut from: &TcpStream, mut to: &TcpStream, delay: impl Fn() -> Duration) {
    let (pieces, delayed) = mpsc::channel::<(Instant, Vec<u8>)>();
    thread::scope(|scope| {
        scope.spawn(move || {
            let _ended = delayed.into_iter().try_for_each(|(due, piece)| {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                to.write_all(&piece)
            });
            to.shutdown(Shutdown::Both)
        });
        let mut buffer = [0; 4096];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            drop(pieces.send((Instant::now() + delay(), buffer[..count].to_vec())));
        }
        drop(pieces);
    });
}

#[test]
fn a_session_survives_responses_that_are_too_late_for_a_new_handshake() {
    static DELAY: Mutex<Duration> = Mutex::new(Duration::ZERO);
    let (listener, upstream) = (TcpListener::bind("127.0.0.1:0").unwrap(), misnamed());
    let address = format!("localhost:{}", listener.local_addr().unwrap().port());
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(&upstream).unwrap();
            let ends = (client.try_clone().unwrap(), server.try_clone().unwrap());
            thread::spawn(move || relay(&ends.0, &ends.1, || Duration::ZERO));
            thread::spawn(move || relay(&server, &client, || *DELAY.lock().unwrap()));
        }
    });
    let client =
        connected(builder(&address).session_timeout(OUTLASTING_SESSION).tls(accepted(certificates())));
    let session = client.session_id().unwrap();
    *DELAY.lock().unwrap() = OUTLASTING_SESSION * 5 / 8;
    thread::sleep(OUTLASTING_SESSION * 5 / 2);
    *DELAY.lock().unwrap() = Duration::ZERO;
    client.counter(format!("{}/counter", fresh_root())).add(1).timeout(TIMEOUT).wait().unwrap();
    assert_eq!(client.session_id().unwrap(), session);
}

#[test]
fn a_certificate_for_another_host_is_refused_unless_host_names_are_ignored() {
    let tls = accepted(certificates());
    let message = connect_error(builder(&misnamed()).tls(tls.clone()));
    assert!(message.contains("not valid for name \"127.0.0.1\""), "{message}");
    assert!(message.contains("localhost"), "{message}");
    let client = connected(builder(&misnamed()).tls(tls.verify_hostname(false)));
    client.counter(format!("{}/counter", fresh_root())).add(1).wait().unwrap();
}

#[test]
fn servers_refuse_clients_without_a_trusted_certificate() {
    let (secure, made) = (shared_tls().secure_hosts(), certificates());
    let anonymous = Tls::new().ca(made.ca());
    let stranger = anonymous.clone().cert(made.stranger()).key(made.stranger_key());
    for (tls, advice) in
        [(anonymous, "set tls.cert"), (stranger, "does not accept the certificate in tls.cert")]
    {
        let message = connect_error(builder(&secure).tls(tls));
        assert!(message.contains("failed the TLS handshake: it refused with"), "{message}");
        assert!(message.contains(advice), "{message}");
    }
}

#[test]
fn an_expired_client_certificate_is_named_as_such() {
    let (folder, made) = (Folder::new(), certificates());
    // Only `openssl ca` can issue a certificate for the past.
    let settings = "database=index\nrand_serial=yes\nnew_certs_dir=.\ndefault_md=sha256\npolicy=any";
    folder.file("ca.cnf", format!("[own]\n{settings}\n[any]\ncommonName=supplied\n"));
    folder.file("index", "");
    let script = r#"openssl req -config /dev/null -new -key "$0/client.key" -subj /CN=client -out request &&
        openssl ca -batch -notext -config ca.cnf -name own -cert "$0/ca.pem" -keyfile "$0/ca.key" -in request \
            -startdate 20200101000000Z -enddate 20210101000000Z"#;
    let mut issue = Command::new("sh");
    issue.args(["-c", script]).arg(made.ca().parent().unwrap()).current_dir(&folder.0);
    let tls = accepted(made).cert(folder.file("expired.pem", issue.output().unwrap().stdout));
    let message = connect_error(builder(&shared_tls().secure_hosts()).tls(tls));
    assert!(message.contains("expired.pem\" expired at 2021-01-01T00:00:00Z; renew it"), "{message}");
}

#[test]
fn a_mixed_up_port_is_reported() {
    let message = connect_error(builder(&shared_tls().secure_hosts()));
    assert!(message.contains("check whether its port expects TLS"), "{message}");
    let message = connect_error(builder(&shared_tls().hosts()).tls(accepted(certificates())));
    assert!(
        message.contains("failed the TLS handshake")
            && message.contains("check whether its port expects TLS"),
        "{message}"
    );
}

#[test]
fn digest_authentication_works_over_tls() {
    let root = fresh_root();
    let secure = format!("{}{root}", shared_tls().secure_hosts());
    let owner = builder(&secure).auth("digest", "owner:secret").acl(Acl::Creator);
    let owner = connected(owner.tls(accepted(certificates())));
    assert_eq!(owner.counter("/private").add(2).wait().unwrap(), 2);
    let plain = builder(&format!("{}{root}", shared_tls().hosts()));
    let stranger = connected(plain.clone());
    let error = stranger.counter("/private").add(1).wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
    let same = connected(plain.auth("digest", "owner:secret").acl(Acl::Open));
    assert_eq!(same.counter("/private").add(1).wait().unwrap(), 3);
}

#[test]
fn a_client_certificate_authenticates_the_creator() {
    let root = fresh_root();
    let secure = builder(&format!("{}{root}", shared_tls().secure_hosts())).tls(accepted(certificates()));
    let owner = connected(secure.clone().acl(Acl::Creator));
    owner.counter("/private").add(2).wait().unwrap();
    let stranger = connected(builder(&format!("{}{root}", shared_tls().hosts())));
    let error = stranger.counter("/private").get().wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::NotAuthorized, "{error}");
    assert_eq!(connected(secure).counter("/private").get().wait().unwrap(), 2);
    let anonymous = Client::builder("zk1").tls(Tls::new()).acl(Acl::Creator).connect().wait().unwrap_err();
    assert_eq!(anonymous.code(), ErrorCode::InvalidArgument, "{anonymous}");
}

/// A folder for a client's files, which tests replace.
struct Folder(PathBuf);

impl Folder {
    fn new() -> Folder {
        let folder = std::env::temp_dir().join(format!("zkcoord-tls{}", fresh_root().replace('/', "-")));
        fs::create_dir(&folder).unwrap();
        Folder(folder)
    }

    fn file(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let file = self.0.join(name);
        fs::write(&file, content).unwrap();
        file
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).unwrap();
    }
}

fn restart(zookeeper: &ZooKeeper) {
    zookeeper.kill(0).unwrap();
    zookeeper.start_node(0).unwrap();
    zookeeper.wait_ready(TIMEOUT).unwrap();
}

#[test]
fn a_reconnect_reads_the_files_again() {
    // With TLS 1.3 a server checks the client's certificate only after the client has finished its handshake.
    let zookeeper = ZooKeeper::builder().tls();
    let zookeeper = zookeeper.property("ssl.protocol", "TLSv1.3").property("ssl.enabledProtocols", "TLSv1.3");
    let zookeeper = zookeeper.property("ssl.ciphersuites", "TLS_AES_128_GCM_SHA256").start().unwrap();
    let made = zookeeper.certificates().unwrap();
    let anonymous = builder(&zookeeper.secure_hosts()).tls(Tls::new().ca(made.ca()));
    let message = connect_error(anonymous);
    assert!(message.contains("failed the TLS handshake: it refused with"), "{message}");

    let folder = Folder::new();
    let ca = folder.file("ca.pem", fs::read(made.ca()).unwrap());
    let client = builder(&zookeeper.secure_hosts()).session_timeout(Duration::from_secs(60));
    let client = connected(client.tls(accepted(made).ca(&ca)));
    let connected = |client: &Client| client.state().unwrap() == State::Connected;
    let session = client.session_id().unwrap();
    let guard = client.mutex("/lock").acquire().wait().unwrap();

    // An unusable file is ignored.
    folder.file("ca.pem", "");
    restart(&zookeeper);
    assert!(eventually(TIMEOUT, || connected(&client)), "{}", zookeeper.log(0));
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);

    // A usable file is not ignored: the client no longer trusts the server, and rejects its handshake.
    folder.file("ca.pem", fs::read(made.stranger()).unwrap());
    let rejected = || zookeeper.log(0).matches("Unsuccessful handshake").count();
    let before = rejected();
    restart(&zookeeper);
    assert!(eventually(TIMEOUT, || rejected() > before), "{}", zookeeper.log(0));
    assert!(!connected(&client));
    folder.file("ca.pem", fs::read(made.ca()).unwrap());
    assert!(eventually(TIMEOUT, || connected(&client)), "{}", zookeeper.log(0));
    assert_eq!(client.session_id().unwrap(), session);
    guard.check().unwrap();
    assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 2);
}

#[test]
fn a_relative_path_is_read_again_after_a_change_of_directory() {
    in_own_process("tls::a_relative_path_is_read_again_after_a_change_of_directory", || {
        let (folder, made) = (Folder::new(), certificates());
        folder.file("ca.pem", fs::read(made.stranger()).unwrap());
        std::env::set_current_dir(&folder.0).unwrap();
        let builder = builder(&shared_tls().secure_hosts()).tls(accepted(made).ca("ca.pem"));
        let client = builder.wait(false).connect().wait().unwrap();
        std::env::set_current_dir("/").unwrap();
        folder.file("ca.pem", fs::read(made.ca()).unwrap());
        assert!(eventually(TIMEOUT, || client.state().unwrap() == State::Connected));
    });
}

#[test]
fn the_contents_of_a_file_in_place_of_its_path_are_refused_and_not_shown() {
    let good = || accepted(certificates());
    for contents in ["-----BEGIN PRIVATE KEY-----S3CRET", "S3CRET\nS3CRET\n"] {
        let cases = [
            (good().ca(contents), "tls.ca"),
            (good().cert(contents), "tls.cert"),
            (good().key(contents), "tls.key"),
        ];
        for (tls, argument) in cases {
            let error = builder(&refusing_address()).tls(tls).connect().wait().unwrap_err();
            assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
            assert!(error.message().starts_with(&format!("{argument}: must be the path")), "{error}");
            assert!(!format!("{error:?}").contains("S3CRET"), "{error:?}");
        }
    }
}

#[test]
fn unusable_files_are_reported_before_anything_is_sent() {
    let (made, folder) = (certificates(), Folder::new());
    let pem = |file: PathBuf| fs::read_to_string(file).unwrap();
    let empty = folder.file("empty.pem", "");
    let text = folder.file("text.pem", "these are not the bytes that you are looking for");
    let binary = folder.file("binary.pem", [0, 159, 146, 150]);
    let torn = folder.file("torn.pem", &pem(made.ca())[..200]);
    let garbage = "-----BEGIN CERTIFICATE-----\nZ2FyYmFnZQ==\n-----END CERTIFICATE-----\n";
    let garbage = folder.file("garbage.pem", garbage);
    let list = "-----BEGIN X509 CRL-----\nZ2FyYmFnZQ==\n-----END X509 CRL-----\n";
    let list = folder.file("list.pem", pem(made.ca()) + list);
    let locked = pem(made.key()).replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    let locked = folder.file("locked.pem", locked);
    let odd = "-----BEGIN PRIVATE KEY-----\nZ2FyYmFnZQ==\n-----END PRIVATE KEY-----\n";
    let odd = folder.file("odd.pem", odd);
    let long = folder.0.join("a-folder-with-a-long-name".repeat(4));
    let missing = long.join("missing.pem");
    let good = || accepted(made);
    let cases: Vec<(Tls, &str, &Path, &str)> = vec![
        (good().ca(&missing), "tls.ca", &missing, "No such file"),
        (good().cert(&missing), "tls.cert", &missing, "No such file"),
        (good().key(&missing), "tls.key", &missing, "No such file"),
        (good().ca(&folder.0), "tls.ca", &folder.0, "not a file"),
        (good().key("/dev/null"), "tls.key", Path::new("/dev/null"), "not a file"),
        (good().ca(&empty), "tls.ca", &empty, "no certificate"),
        (good().ca(&text), "tls.ca", &text, "no certificate"),
        (good().ca(&binary), "tls.ca", &binary, "no certificate"),
        (good().ca(&torn), "tls.ca", &torn, "PEM"),
        (good().ca(&garbage), "tls.ca", &garbage, "no certificate of an authority"),
        (good().ca(&list), "tls.ca", &list, "CRL"),
        (good().cert(&empty), "tls.cert", &empty, "no certificate"),
        (good().cert(&garbage), "tls.cert", &garbage, "bad certificate"),
        (good().key(&empty), "tls.key", &empty, "no private key"),
        (good().key(&locked), "tls.key", &locked, "encrypted"),
        (good().key(&odd), "tls.key", &odd, "no key that can be used"),
        (good().key(made.stranger_key()), "tls.key", Path::new("stranger.key"), "not the key to"),
        (Tls::new().ca(made.ca()).cert(made.cert()), "tls.cert", Path::new("client.pem"), "tls.key"),
        (Tls::new().ca(made.ca()).key(made.key()), "tls.key", Path::new("client.key"), "tls.cert"),
    ];
    for (tls, argument, file, problem) in cases {
        // No server listens there, so a request would get no answer.
        let error: Error = builder(&refusing_address()).tls(tls).connect().wait().unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
        assert!(error.message().starts_with(argument), "{error}");
        assert!(error.message().contains(file.to_str().unwrap()), "{error} does not name {file:?}");
        assert!(error.message().contains(problem), "{error}, not {problem}");
    }
}
