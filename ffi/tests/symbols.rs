//! The library exports, the header declares and symbols.txt lists the same functions.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

use std::collections::BTreeSet;
use std::process::Command;

const DECLARED: &str = include_str!("../../include/zkcoord.h");
const LISTED: &str = include_str!("../symbols.txt");

#[test]
fn the_header_declares_the_listed_functions() {
    let listed: Vec<&str> = LISTED.lines().collect();
    let declared: Vec<&str> = declared().into_iter().collect();
    assert_eq!(listed, declared, "symbols.txt must be sorted and complete");
}

#[test]
fn the_library_exports_the_listed_functions() {
    let library = library();
    let nm = Command::new("nm")
        .args(["--dynamic", "--defined-only", "--format=posix"])
        .arg(&library)
        .output()
        .unwrap();
    assert!(nm.status.success(), "{nm:?}");
    let symbols = String::from_utf8(nm.stdout).unwrap();
    let exported: BTreeSet<&str> = symbols.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(exported, LISTED.lines().collect::<BTreeSet<_>>(), "{library}");
}

/// Returns the names of the declared functions: every `zkcoord_x(` outside of comments.
fn declared() -> BTreeSet<&'static str> {
    let code = DECLARED.lines().filter(|line| !line.trim_start().starts_with(['*', '/']));
    let ends = code.flat_map(|line| line.match_indices('(').map(|(end, _)| &line[..end]));
    let names = ends.filter_map(|text| text.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next());
    names.filter(|name| name.starts_with("zkcoord_")).collect()
}

/// Returns the path of the library. `cargo test` does not build it, because no Rust test links it.
fn library() -> String {
    // TARGET/PROFILE/build/PACKAGE/HASH/out/TEST
    let library = std::env::current_exe().unwrap().ancestors().nth(5).unwrap().join("libzkcoord.so");
    // The suites run nextest, and have built it.
    if std::env::var_os("NEXTEST").is_none() || !library.is_file() {
        // With the examples, the dependencies have the features that they have in `cargo test`, and are not compiled again.
        let mut build = Command::new(env!("CARGO"));
        build.args(["build", "--quiet", "--package=zkcoord", "--package=zkcoord-ffi", "--lib", "--examples"]);
        assert!(build.args((!cfg!(debug_assertions)).then_some("--release")).status().unwrap().success());
    }
    library.display().to_string()
}
