//! Runs the properties of `core/src/parsers/` under libFuzzer. `.ci/suites/fuzz.sh` starts the targets.

use std::alloc::System;

use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use zkcoord::parsers::{PARSERS, Parser};

/// The most that all allocations for one input of up to 4 KiB may add up to.
const MAX_BYTES: usize = 16 << 20;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Makes the target for the parser that has the name of the program.
#[macro_export]
macro_rules! target {
    () => {
        libfuzzer_sys::fuzz_target!(init: $crate::write_samples(env!("CARGO_BIN_NAME")), |input: &[u8]| {
            $crate::check(env!("CARGO_BIN_NAME"), input)
        });
    };
}

fn parser(name: &str) -> &'static Parser {
    PARSERS.iter().find(|parser| parser.name == name).expect("a parser with the name of the target")
}

/// Adds the parser's samples to the corpus.
pub fn write_samples(name: &str) {
    add_to_corpus(&(parser(name).samples)());
}

/// Adds samples to the corpus in the folder `ZKCOORD_CORPUS`, if that is set.
pub fn add_to_corpus(samples: &[Vec<u8>]) {
    let Ok(corpus) = std::env::var("ZKCOORD_CORPUS") else { return };
    for (number, sample) in samples.iter().enumerate() {
        std::fs::write(format!("{corpus}/sample-{number}"), sample).expect("a folder for the corpus");
    }
}

/// Checks the parser's property, and the memory that it takes.
pub fn check(name: &str, input: &[u8]) {
    let region = Region::new(ALLOCATOR);
    parser(name).check(input);
    let allocated = region.change().bytes_allocated;
    assert!(allocated <= MAX_BYTES, "{allocated} bytes were allocated");
}
