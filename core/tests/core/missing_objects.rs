//! A delete or a reset of an object that does not exist writes nothing.

use std::time::Duration;

use crate::support::Sandbox;
use zkcoord::Client;

const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn neither_a_missing_path_nor_a_directory_is_changed() {
    type Removal = fn(&Client, &str) -> zkcoord::Result<()>;
    let removals: [(&str, Removal); 5] = [
        ("counter", |client, path| client.counter(path).default(7).delete().wait()),
        ("window counter", |client, path| client.window_counter(path, MINUTE, 60).reset().wait()),
        ("rate limiter", |client, path| client.rate_limiter(path, 5, MINUTE).reset().wait()),
        ("miss guard", |client, path| client.miss_guard(path).forget("key").wait()),
        ("job", |client, path| client.once(path).forget().wait()),
    ];
    let sandbox = Sandbox::new();
    sandbox.observer.create_all(&sandbox.path("/top/directory/child")).unwrap();
    // The number of changes to the children shows even a node that came and went.
    let versions = || {
        let stats = ["/top", "/top/directory"].map(|path| sandbox.observer.exists(&sandbox.path(path)));
        stats.map(|stat| stat.unwrap().map(|stat| (stat.version, stat.cversion)))
    };
    let before = versions();
    for (kind, remove) in removals {
        for path in ["/top/missing", "/top/missing/deeper", "/top/directory"] {
            // A new client, which does not know the leader's time yet.
            remove(&sandbox.client(), path).unwrap();
            assert_eq!(versions(), before, "{kind} {path}");
        }
    }
}
