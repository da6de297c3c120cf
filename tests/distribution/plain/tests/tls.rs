//! Without the patch, zookeeper-client sets TLS up itself, from what the core has read.

use std::process::Command;

use zkcoord::{Client, ErrorCode, Tls};
use zkcoord_testkit::ZooKeeper;

use crate::support::TIMEOUT;

#[test]
fn an_encrypted_key_connects_and_a_certificate_of_version_1_is_refused() {
    let server = ZooKeeper::builder().tls().start().unwrap();
    let made = server.certificates().unwrap();
    let file = |name| made.ca().with_file_name(name);
    // OpenSSL from 3.2 on needs an option for version 1.
    let script = "set -e
        openssl pkcs8 -topk8 -in client.key -passout pass:secret -outform der -out encrypted.der
        openssl req -new -x509v1 -key client.key -subj /CN=old -out v1.pem ||
            openssl req -new -key client.key -subj /CN=old | openssl x509 -req -signkey client.key -out v1.pem";
    let ran = Command::new("sh").args(["-c", script]).current_dir(file("")).output().unwrap();
    assert!(ran.status.success(), "{ran:?}");

    let tls = Tls::new().ca(made.ca()).cert(made.cert()).key(file("encrypted.der")).key_password("secret");
    let connect =
        |tls| Client::builder(server.secure_hosts()).tls(tls).connect_timeout(TIMEOUT).connect().wait();
    assert_eq!(connect(tls.clone()).unwrap().counter("/counter").add(1).timeout(TIMEOUT).wait().unwrap(), 1);
    let error = connect(tls.cert(file("v1.pem"))).unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidArgument, "{error}");
    assert!(error.message().contains("reissue") && error.message().contains("[patch.crates-io]"), "{error}");
}
