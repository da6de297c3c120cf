//! Logins by SASL. What Kerberos does without tickets or without its KDC is in `bindings-python/tests/test_sasl.py`, because the
//! library reads its settings from the environment.

use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fs, io, thread};

use zkcoord::{Acl, Client, ClientBuilder, ErrorCode, Sasl, State, Tls};
use zkcoord_testkit::wire::{Decoder, Encoder, read_frame, write_frame};
use zkcoord_testkit::{Mechanism, Op, Proxy, ZooKeeper, eventually, shared};

use crate::support::{SESSION, SHORT_SESSION, TIMEOUT, fresh_root};

fn server() -> &'static ZooKeeper {
    static SERVER: LazyLock<ZooKeeper> =
        LazyLock::new(|| ZooKeeper::builder().sasl(Mechanism::Digest).start().unwrap());
    &SERVER
}

fn alice() -> Sasl {
    Sasl::digest("alice", "alice-secret")
}

fn builder(hosts: &str) -> ClientBuilder {
    Client::builder(hosts).acl(Acl::Open).session_timeout(SESSION).connect_timeout(TIMEOUT)
}

/// Returns the message with which `connect` fails.
fn refusal(builder: ClientBuilder, code: ErrorCode) -> String {
    let shown = format!("{builder:?}");
    let error = builder.connect().wait().unwrap_err();
    assert_eq!(error.code(), code, "{error}");
    assert!(!format!("{shown} {error} {error:?}").contains("secret"), "{shown} {error:?}");
    error.message().to_owned()
}

#[test]
fn a_login_needs_a_named_acl() {
    let builder = || Client::builder(shared().hosts());
    for login in [builder().sasl(alice()), builder().auth("digest", "alice:secret").wait(false)] {
        let message = refusal(login, ErrorCode::InvalidArgument);
        assert!(message.starts_with("acl: must be named") && message.contains("ZOOKEEPER-4846"), "{message}");
    }
}

/// Holds a lock that only its creator may touch, while each of three connections is cut.
fn hold_through_cuts(upstream: &str, sasl: Sasl) {
    let proxy = Proxy::start(upstream).unwrap();
    let hosts = format!("{}{}", proxy.address(), fresh_root());
    let client = builder(&hosts).sasl(sasl).acl(Acl::Creator).connect().wait().unwrap();
    let guard = client.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    for cuts in 1..=3 {
        proxy.cut();
        assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), cuts);
    }
    assert!(proxy.frames().iter().filter(|frame| frame.is_reply(Op::Connect)).count() >= 4);
    assert!(guard.is_held());
    guard.release().timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn every_connection_logs_in_by_digest() {
    hold_through_cuts(&server().host(0), alice());
}

#[test]
fn every_connection_logs_in_by_kerberos() {
    if let Ok(upstream) = env::var("ZKCOORD_KERBEROS_SERVER") {
        return hold_through_cuts(&upstream, Sasl::kerberos("zookeeper", Some("localhost")));
    }
    let server = ZooKeeper::builder().sasl(Mechanism::Kerberos).start().unwrap();
    let folder = server.sasl_files().unwrap().folder();
    let again = Command::new(env::current_exe().unwrap())
        .arg("every_connection_logs_in_by_kerberos")
        .env("ZKCOORD_KERBEROS_SERVER", server.host(0))
        .env("KRB5_CONFIG", folder.join("krb5.conf"))
        .env("KRB5CCNAME", folder.join("alice.cache"))
        .output()
        .unwrap();
    assert!(again.status.success(), "{again:?}");
    assert!(server.log(0).contains("alice@ZKCOORD.TEST"));
    let message = refusal(builder(&server.hosts()).sasl(alice()), ErrorCode::NotAuthorized);
    assert!(message.contains("expects Kerberos"), "{message}");
}

#[test]
fn only_the_same_user_is_the_creator_and_passwords_need_not_be_ascii() {
    let path = fresh_root();
    let add = |user: &str, password: &str| {
        let client =
            builder(&server().hosts()).sasl(Sasl::digest(user, password)).acl(Acl::Creator).connect().wait();
        client.unwrap().counter(&path).add(1).timeout(TIMEOUT).wait().map_err(|error| error.code())
    };
    assert_eq!(add("bob", "böb-secret"), Ok(1));
    assert_eq!(add("carol", "密码-secret"), Err(ErrorCode::NotAuthorized));
    assert_eq!(add("bob", "böb-secret"), Ok(2));
}

/// One in sixteen nonces of zookeeper-client ends with a NUL.
#[test]
fn logins_at_the_same_time_do_not_mix() {
    let connect = |number: usize| {
        let password = ["alice-secret", "wrong"][number % 2];
        builder(&server().hosts()).sasl(Sasl::digest("alice", password)).connect()
    };
    let attempts: Vec<_> = (0..64).map(connect).map(|op| thread::spawn(move || op.wait().is_ok())).collect();
    let accepted: Vec<_> = attempts.into_iter().map(|attempt| attempt.join().unwrap()).collect();
    assert_eq!(accepted, [true, false].repeat(32));
}

#[test]
fn a_wrong_password_is_named_but_not_shown() {
    for (user, password, expected) in [
        ("alice", "wrong-secret", "refused the user or the password"),
        ("alice-secret", "alice", "refused the user or the password"),
        ("alice", "alice-secret\n", "ends with a line break"),
    ] {
        let message =
            refusal(builder(&server().hosts()).sasl(Sasl::digest(user, password)), ErrorCode::NotAuthorized);
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_server_that_demands_sasl_is_named_as_such() {
    let message = refusal(builder(&server().hosts()), ErrorCode::NotAuthorized);
    assert!(message.contains("demands SASL") && message.contains(&server().hosts()), "{message}");
    let message =
        refusal(builder(&server().hosts()).auth("digest", "alice:secret"), ErrorCode::NotAuthorized);
    assert!(message.contains("demands SASL"), "{message}");
}

#[test]
fn a_server_without_sasl_is_not_used() {
    let message = refusal(builder(&shared().hosts()).sasl(alice()), ErrorCode::NotAuthorized);
    assert!(message.contains("did not accept a login by SASL"), "{message}");
    // The order of the servers is random.
    for _ in 0..8 {
        let both = builder(&format!("{},{}", shared().hosts(), server().hosts()));
        let client = both.sasl(alice()).acl(Acl::Creator).connect().wait().unwrap();
        client.counter(fresh_root()).add(1).timeout(TIMEOUT).wait().unwrap();
    }
}

#[test]
fn a_wrong_password_fails_also_where_the_server_would_go_on_and_over_tls() {
    let lenient = ZooKeeper::builder().sasl(Mechanism::Digest).tls();
    let lenient = lenient.java_option("-Dzookeeper.sessionRequireClientSASLAuth=false");
    let server = lenient.java_option("-Dzookeeper.allowSaslFailedClients=true").start().unwrap();
    let files = server.certificates().unwrap();
    let secure =
        || builder(&server.secure_hosts()).tls(Tls::new().ca(files.ca()).cert(files.cert()).key(files.key()));
    secure().sasl(alice()).connect().wait().unwrap();
    let message = refusal(secure().sasl(Sasl::digest("alice", "wrong")), ErrorCode::NotAuthorized);
    assert!(message.contains("refused the user or the password"), "{message}");
}

#[test]
fn a_client_whose_password_was_changed_does_not_keep_its_lock() {
    let server = ZooKeeper::builder().sasl(Mechanism::Digest).start().unwrap();
    let old =
        builder(&server.hosts()).session_timeout(SHORT_SESSION / 2).sasl(alice()).connect().wait().unwrap();
    let guard = old.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    let jaas = server.sasl_files().unwrap().jaas();
    fs::write(&jaas, fs::read_to_string(&jaas).unwrap().replace("alice-secret", "changed")).unwrap();
    server.kill(0).unwrap();
    server.start_node(0).unwrap();

    let new = builder(&server.hosts()).sasl(Sasl::digest("alice", "changed")).connect().wait().unwrap();
    let _next = new.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    assert!(!guard.is_held());
    assert!(eventually(TIMEOUT, || old.state().unwrap() == State::Expired));
}

#[test]
fn arguments_are_checked_and_not_shown() {
    for (sasl, name) in [
        (Sasl::digest("", "secret"), "sasl.user"),
        (Sasl::digest("a\"secret", "x"), "sasl.user"),
        (Sasl::digest("a\\secret", "x"), "sasl.user"),
        (Sasl::digest("sécret", "x"), "sasl.user"),
        (Sasl::digest("secret", ""), "sasl.password"),
        (Sasl::kerberos("", None), "sasl.service"),
        (Sasl::kerberos("zookeeper/zk1@EXAMPLE.COM", None), "sasl.service"),
        (Sasl::kerberos("zookeeper", Some("zk1:2181")), "sasl.host"),
    ] {
        let message = refusal(builder(&shared().hosts()).sasl(sasl).wait(false), ErrorCode::InvalidArgument);
        assert!(message.starts_with(name), "{message}");
    }
}

#[test]
fn the_answer_to_a_login_may_overtake_that_to_the_handshake() {
    // Relays a single connection, and swaps the server's first two answers, as Netty sometimes does.
    let swap = |listener: TcpListener, upstream: String| {
        let (mut client, mut server) = (listener.accept()?.0, TcpStream::connect(upstream)?);
        let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Both)));
        let (first, second) = (read_frame(&mut server)?, read_frame(&mut server)?);
        second.into_iter().chain(first).try_for_each(|answer| write_frame(&mut client, &answer))?;
        io::copy(&mut server, &mut client)
    };
    for is_sasl in [true, false] {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let builder =
            builder(&format!("{}{}", listener.local_addr().unwrap(), fresh_root())).acl(Acl::Creator);
        let (builder, upstream) = match is_sasl {
            true => (builder.sasl(alice()), server().hosts()),
            false => (builder.auth("digest", "alice:secret"), shared().hosts()),
        };
        thread::spawn(move || swap(listener, upstream));
        let client = builder.connect().wait().unwrap();
        assert_eq!(client.counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    }
}

/// Returns the message with which a client fails whose SASL requests get these tokens.
fn refusal_of_challenges(challenges: &[&[u8]]) -> String {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serve = |mut client: TcpStream| {
        read_frame(&mut client).ok()??;
        let session = Encoder::default().int(0).int(20_000).long(1).bytes(&[7; 16]).flag(false);
        write_frame(&mut client, &session.0).ok()?;
        for challenge in challenges {
            let xid = Decoder(&read_frame(&mut client).ok()??).int()?;
            write_frame(&mut client, &Encoder::default().int(xid).long(0).int(0).bytes(challenge).0).ok()?;
        }
        while let Ok(Some(_)) = read_frame(&mut client) {}
        Some(())
    };
    thread::scope(|scope| {
        let refused = scope.spawn(|| refusal(builder(&address).sasl(alice()), ErrorCode::NotAuthorized));
        listener.set_nonblocking(true).unwrap();
        assert!(eventually(2 * TIMEOUT, || {
            if let Ok((client, _)) = listener.accept() {
                scope.spawn(move || serve(client));
            }
            refused.is_finished()
        }));
        refused.join().unwrap()
    })
}

#[test]
fn odd_challenges_fail_the_login() {
    let good = r#"realm="zk-sasl-md5",nonce="abc",charset=utf-8,algorithm=md5-sess"#;
    let with_nonce = |nonce: &str| good.replace("abc", nonce).into_bytes();
    for challenge in [
        with_nonce(r#"a\"b\"c"#),
        with_nonce("a\\é"),
        with_nonce(&"a".repeat(100_000)),
        good.replace("md5-sess", "other").into_bytes(),
        format!(r#"realm="other",{good}"#).into_bytes(),
        b"nonce=\"open".to_vec(),
        b",,==\0".to_vec(),
        vec![0xff; 4],
        Vec::new(),
    ] {
        let message = refusal_of_challenges(&[&challenge]);
        assert!(message.ends_with("not one of DIGEST-MD5"), "{message}");
    }
    for proof in ["rspauth=00000000000000000000000000000000", good, ""] {
        let message = refusal_of_challenges(&[good.as_bytes(), proof.as_bytes()]);
        assert!(message.ends_with("could not prove that it knows the password"), "{message}");
    }
}
