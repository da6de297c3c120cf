#![no_main]

use zkcoord_memory_server::fuzzing;

libfuzzer_sys::fuzz_target!(init: zkcoord_fuzz::add_to_corpus(&fuzzing::samples()), |input: &[u8]| fuzzing::check(input));
