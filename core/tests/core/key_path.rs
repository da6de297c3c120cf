//! Paths for names that come from outside the program.

use crate::support::{Sandbox, TIMEOUT};
use zkcoord::key_path;

#[test]
fn each_key_of_the_shared_table_gets_a_lock_of_its_own() {
    let sandbox = Sandbox::new();
    let client = sandbox.client();
    let lock = |line: &str| {
        let (key, path) = line.split_once('\t').unwrap();
        assert_eq!(key_path("/keys", [key]).unwrap(), path);
        client.mutex(path).try_acquire().timeout(TIMEOUT).wait().unwrap().unwrap()
    };
    let guards: Vec<_> = include_str!("../../../tests/languages/keys.tsv").lines().map(lock).collect();
    assert_eq!(sandbox.children("/keys").len(), guards.len());
    assert!(client.mutex("/keys/..").path().unwrap_err().message().ends_with("key_path"));
}

#[test]
fn empty_keys_bad_bases_and_long_paths_are_refused() {
    assert_eq!(key_path("/", ["a\0", "b"]).unwrap(), "/a%00/b");
    assert_eq!(key_path("/", ["x".repeat(4095)]).unwrap().len(), 4096);
    let long = "x".repeat(4096);
    for (base, key, argument) in
        [("/a", "", "key"), ("/", &long, "key"), ("a", "b", "base"), ("/a/", "b", "base")]
    {
        assert_eq!(key_path(base, [key]).unwrap_err().argument().unwrap().name(), argument);
    }
}
