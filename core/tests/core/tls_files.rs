//! TLS files as they are saved: each one connects, or its error names the cause and shows no secret. `tls_files.sh` makes them.

use std::fs;
use std::process::Command;
use std::sync::OnceLock;

use crate::support::{DEADLINE, TIMEOUT};
use zkcoord::{Client, Error, ErrorCode, Tls};
use zkcoord_testkit::ZooKeeper;

const PASSWORD: &str = "s3cret-word";

/// Returns the path of one of the files.
fn file(name: &str) -> String {
    static FOLDER: OnceLock<String> = OnceLock::new();
    let folder = FOLDER.get_or_init(|| {
        // The folder of a server is removed with it.
        let folder =
            crate::tls::certificates().ca().with_file_name(format!("as-saved-{}", std::process::id()));
        fs::create_dir(&folder).unwrap();
        let script = include_str!("tls_files.sh");
        let made = Command::new("sh").args(["-c", script]).current_dir(&folder).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        folder.to_str().unwrap().to_owned()
    });
    format!("{folder}/{name}")
}

fn good() -> Tls {
    Tls::new().ca(file("server.pem")).cert(file("client.pem")).key(file("client.key"))
}

fn ca(name: &str) -> Tls {
    good().ca(file(name))
}

fn cert(name: &str) -> Tls {
    good().cert(file(name))
}

fn key(name: &str) -> Tls {
    good().key(file(name)).key_password(PASSWORD)
}

#[test]
fn files_that_openssl_or_java_accept_connect() {
    let server = ZooKeeper::builder().tls().property("ssl.keyStore.location", &file("server.p12"));
    let server = server.property("ssl.trustStore.location", &file("ca.pem"));
    let server = server.property("ssl.trustStore.type", "PEM").start().unwrap();
    let connect = |tls: Tls, limit| {
        Client::builder(server.secure_hosts()).tls(tls).connect_timeout(limit).connect().wait()
    };
    let mut cases = vec![
        ("a self-signed server", good()),
        ("RSA", cert("rsa.pem").key(file("pkcs1.key"))),
        ("one file for both", key("both.pem").cert(file("both.pem"))),
        ("a password with its line end", key("aes.key").key_password(format!("{PASSWORD}\r\n"))),
    ];
    for form in ["bom", "crlf", "indented", "blanks", "escaped"] {
        let saved = |name| file(&format!("{form}-{name}"));
        cases.push((
            form,
            Tls::new().ca(saved("server.pem")).cert(saved("client.pem")).key(saved("client.key")),
        ));
    }
    let bundles = ["bundle-first.pem", "bundle-last.pem", "bundle-joined.pem"];
    let authorities = ["text.pem", "trusted.pem", "server.der", "converted.pem"];
    cases.extend(bundles.into_iter().chain(authorities).map(|name| (name, ca(name))));
    cases.extend(["v1.pem", "client.der", "reversed.pem"].map(|name| (name, cert(name))));
    let keys = [
        "sec1.key",
        "sec1.der",
        "pkcs8.der",
        "aes.key",
        "aes.der",
        "des3.key",
        "traditional-aes128.key",
        "traditional-aes192.key",
        "traditional-aes256.key",
        "traditional-des3.key",
        "blanks-traditional.key",
    ];
    cases.extend(keys.map(|name| (name, key(name))));
    for (name, tls) in cases {
        let client = connect(tls, TIMEOUT).unwrap_or_else(|error| panic!("{name}: {error}"));
        client.counter("/runs").add(1).timeout(TIMEOUT).wait().unwrap();
    }

    let error = connect(ca("bundle-commented.pem"), DEADLINE).unwrap_err();
    assert_eq!(error.code(), ErrorCode::ConnectionLost, "{error}");
    assert!(error.message().contains("self-signed") && error.message().contains("other text"), "{error}");
}

/// Returns the error about the files. No server listens at that address.
fn refusal(tls: Tls) -> Error {
    let builder = Client::builder(zkcoord_testkit::refusing_address()).tls(tls);
    let shown = format!("{builder:?}");
    let error = builder.connect().wait().unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
    let shown = format!("{shown} {error:?}");
    // A library would show the bytes as a list of numbers.
    let numbers = shown.split(|c: char| !c.is_ascii_digit()).filter_map(|number| number.parse::<u8>().ok());
    let shown = shown.clone() + &numbers.map(char::from).collect::<String>();
    let key = fs::read_to_string(file("client.key")).unwrap();
    let parts = key.lines().filter(|line| !line.starts_with('-')).map(|line| &line[2..18]);
    for secret in parts.chain([PASSWORD]) {
        assert!(!shown.contains(secret), "{shown}");
    }
    error
}

#[test]
fn other_files_are_refused_with_their_cause() {
    let cases = [
        (ca("server.p12"), "openssl pkcs12"),
        (cert("server.p12"), "openssl pkcs12"),
        (key("server.p12"), "openssl pkcs12"),
        (ca("trust.jks"), "keytool -importkeystore"),
        (ca("bundle.p7b"), "openssl pkcs7"),
        (ca("rejected.pem"), "not for serverAuth"),
        (ca("for-mail.pem"), "not for serverAuth"),
        (ca("base64-server.pem"), "base64 -d"),
        (ca("cut-server.pem"), "line 1 is damaged or cut off"),
        (ca("commented-server.pem"), "other text"),
        (ca("commented-line.pem"), "other text"),
        (ca("utf16-server.pem"), "UTF-16; save it as UTF-8"),
        (ca("bundle-utf16.pem"), "UTF-16; save it as UTF-8"),
        (key("utf16-client.key"), "UTF-16; save it as UTF-8"),
        (ca("client.key"), "swapped"),
        (cert("escaped-client.key"), "swapped"),
        (cert("request.pem"), "request"),
        (cert("damaged-client.pem"), "damaged"),
        (key("client.pem"), "swapped"),
        (key("public.key"), "a public key"),
        (key("base64-client.key"), "base64 -d"),
        (key("cut-client.key"), "cut off"),
        (key("damaged-client.key"), "damaged"),
        (key("commented-client.key"), "other text"),
        (key("short.key"), "2048"),
        (key("other.key").cert(file("v1.pem")), "not the key to"),
        (key("outdated.key"), "openssl pkcs8"),
        (key("traditional-camellia128.key"), "openssl pkcs8"),
        (good().key(file("aes.key")), "set tls.key_password"),
        (good().key(file("traditional-aes256.key")), "set tls.key_password"),
        (key("aes.key").key_password("s3cret-words"), "does not decrypt"),
        (key("traditional-des3.key").key_password("s3cret-words"), "does not decrypt"),
    ];
    for (tls, cause) in cases {
        let error = refusal(tls);
        assert!(error.message().contains(cause), "{error}, not {cause}");
    }
}

#[test]
fn a_secret_in_place_of_a_path_is_not_shown() {
    let key = fs::read_to_string(file("client.key")).unwrap();
    let body: String = key.lines().filter(|line| !line.starts_with('-')).collect();
    for secret in [PASSWORD, &format!("/A+{PASSWORD}"), &body, &key.replace('\n', "\\n")] {
        for tls in [good().ca(secret), good().cert(secret), good().key(secret), Tls::new().key(secret)] {
            refusal(tls.key_password(file("client.key")));
        }
    }
    let swapped = Client::builder(zkcoord_testkit::refusing_address())
        .auth(format!("user:{PASSWORD}"), "digest")
        .acl(zkcoord::Acl::Open);
    let error = swapped.connect().wait().unwrap_err();
    assert!(
        error.message().contains("scheme first") && !format!("{error:?}").contains(PASSWORD),
        "{error:?}"
    );
}
