//! The program uses zookeeper-client itself, so two builds of that crate register their DIGEST-MD5.

use zkcoord::{Client, Sasl};
use zkcoord_testkit::{Mechanism, ZooKeeper};
use zookeeper_client as zk;

use crate::support::TIMEOUT;

#[test]
fn both_clients_log_in_and_see_the_same_lock() {
    let server = ZooKeeper::builder().sasl(Mechanism::Digest).start().unwrap();
    let ours = Client::builder(server.hosts()).sasl(Sasl::digest("alice", "alice-secret"));
    let ours = ours.acl(zkcoord::Acl::Creator).connect_timeout(TIMEOUT).connect().wait().unwrap();
    let guard = ours.mutex("/lock").acquire().timeout(TIMEOUT).wait().unwrap();
    smol::block_on(async {
        let connector =
            zk::Client::connector().with_sasl(zk::SaslOptions::digest_md5("alice", "alice-secret"));
        let theirs = connector.connect(&server.hosts()).await.unwrap();
        let (_, stat) = theirs.get_data(guard.node()).await.unwrap();
        assert_eq!(guard.token(), stat.czxid as u64);
    });
}
