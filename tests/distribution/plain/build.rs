//! Takes the sample from the crate's README, with the address of a test server in place of its hosts.

use std::path::Path;
use std::{env, fs};

const README: &str = "../../../core/README.md";
const HOSTS: &str = r#""zk1:2181,zk2:2181/app""#;

fn main() {
    println!("cargo::rerun-if-changed={README}");
    let readme = fs::read_to_string(README).unwrap();
    let (_, rest) = readme.split_once("```rust,no_run\n").expect("the README has a sample");
    let (sample, _) = rest.split_once("```").unwrap();
    assert!(sample.contains(HOSTS), "the sample does not connect to {HOSTS}");
    let sample = sample.replace(HOSTS, r#"format!("{}/app", zkcoord_testkit::shared().hosts())"#);
    fs::write(Path::new(&env::var("OUT_DIR").unwrap()).join("sample.rs"), sample).unwrap();
}
