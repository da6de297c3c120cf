//! Runs the threads of the core in many orders. `.ci/suites/threads.sh` starts it.
//!
//! This program is the core's own sources, up to the locks. Cargo.toml gives them stand-ins under the names `std`, `tokio`, `parking_lot`,
//! `rustix` and `forkguard`, so that shuttle decides which thread runs, and a virtual clock when a timer fires. `models/` has what the
//! threads do, and what must hold in each order.
//!
//!     zkcoord-threads RUNS SEED [PART_OF_A_NAME]

#![allow(dead_code, unused_imports, unexpected_cfgs, reason = "the models use a part of the core")]

use std::process::ExitCode;
use std::schedule::{explore, run_number};

/// Takes the place of the macro of the prelude.
macro_rules! thread_local {
    ($($(#[$note:meta])* static $name:ident: $type:ty = $first:expr;)*) => {$(
        static $name: std::thread::LocalKey<$type> = {
            std::shuttle::thread_local!(static KEY: $type = $first);
            std::thread::LocalKey(&KEY)
        };
    )*};
}

#[path = "../../../../core/src"]
mod files {
    pub(crate) mod context;
    pub(crate) mod defaults;
    pub(crate) mod error;
    pub(crate) mod format;
    pub(crate) mod op;
    pub(crate) mod path;
    pub(crate) mod ranges;
    pub(crate) mod stats;
    pub(crate) mod util;
    pub(crate) mod values;
}
#[path = "../../../../core/src/locks/mod.rs"]
mod locks;
#[path = "../../../../core/src/metrics/mod.rs"]
mod metrics;
mod models;
#[path = "../../../../core/src/runtime/mod.rs"]
mod runtime;
#[path = "../../../../core/src/session/mod.rs"]
mod session;

use files::*;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let number = |index: usize| arguments.get(index).and_then(|text| text.parse::<u64>().ok());
    let (Some(runs @ 2..), Some(seed)) = (number(0), number(1)) else {
        eprintln!("usage: zkcoord-threads RUNS SEED [PART_OF_A_NAME], with at least 2 runs");
        return ExitCode::from(2);
    };
    let (part, mut passed, mut failed) = (arguments.get(2).map_or("", String::as_str), 0, 0);
    for (name, model) in models::ALL.iter().filter(|(name, _)| name.contains(part)) {
        let before = run_number();
        if explore(*model, seed, runs as usize) {
            passed += 1;
            println!("{name}: {} orders", run_number() - before);
        } else {
            failed += 1;
            println!(
                "FAILED: {name}, in order {}; repeat it with .ci/suites/threads.sh {runs} {seed} {name}",
                run_number() - before
            );
        }
    }
    println!("threads: {passed} passed, {failed} failed");
    ExitCode::from(u8::from(failed > 0 || passed == 0))
}
