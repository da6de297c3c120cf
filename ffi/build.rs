//! Link options of the shared library that Cargo has no setting for.

use std::env;
use std::process::Command;

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    if env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("macos") {
        // Otherwise programs would look for the library in the folder where it was built.
        println!("cargo:rustc-cdylib-link-arg=-Wl,-install_name,@rpath/libzkcoord.dylib");
    }
    if env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("linux") {
        // The version that last broke compiled programs. ffi/abi/check.sh compares the releases that share it.
        println!("cargo:rustc-cdylib-link-arg=-Wl,-soname,libzkcoord.so.0.2");
        // The library owns threads, so it must never be unloaded.
        println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
        // The linker would export the bounds of the section in which SASL mechanisms are registered.
        if !is_linked_by_zig() {
            println!("cargo:rustc-cdylib-link-arg=-Wl,-z,start-stop-visibility=hidden");
        }
        if loads_packed_relocations() {
            // Three per cent of the library are relocations otherwise.
            println!("cargo:rustc-cdylib-link-arg=-Wl,-z,pack-relative-relocs");
        }
    }
}

/// zig links for other versions of glibc than that of this system, and refuses options that it does not know.
fn is_linked_by_zig() -> bool {
    env::var("RUSTC_LINKER").is_ok_and(|linker| linker.contains("zigcc"))
}

/// Returns whether the library is built on and for a system whose loader knows packed relocations (`DT_RELR`): glibc from
/// 2.36. Elsewhere the library would not load.
fn loads_packed_relocations() -> bool {
    let is_native = env::var("HOST") == env::var("TARGET") && !is_linked_by_zig();
    let version = Command::new("getconf").arg("GNU_LIBC_VERSION").output();
    let version =
        version.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
    let minor = version.trim().strip_prefix("glibc 2.").and_then(|minor| minor.parse().ok());
    is_native && minor.is_some_and(|minor: u32| minor >= 36)
}
