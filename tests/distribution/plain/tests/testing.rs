//! The feature `testing`.

use zkcoord::Client;
use zkcoord::testing::MemoryServer;

#[test]
fn an_expired_session_loses_its_lock_at_the_memory_server() {
    let server = MemoryServer::new().unwrap();
    let client = Client::connect(server.hosts()).wait().unwrap();
    let guard = client.mutex("/lock").acquire().wait().unwrap();
    server.expire(client.session_id().unwrap()).unwrap();
    assert!(!guard.is_held());
}
