//! The two forms of a test: a short one with fixed seeds, and a long one that `ZKCOORD_FULL=1` asks for.

use std::env;
use std::fmt::Debug;
use std::str::FromStr;

/// Returns the value for the form that runs.
pub(crate) fn size<T>(short: T, long: T) -> T {
    if env::var_os("ZKCOORD_FULL").is_some_and(|value| value == "1") { long } else { short }
}

/// Returns the value of an environment variable, or `default` if it is not set.
pub(crate) fn setting<T: FromStr<Err: Debug>>(variable: &str, default: T) -> T {
    env::var(variable).map_or(default, |text| text.parse().expect(variable))
}

/// Returns and prints the seed of a random test. `ZKCOORD_TEST_SEED` sets it, and .ci/common.sh chooses that of the long form.
pub(crate) fn seed() -> u64 {
    let seed = setting("ZKCOORD_TEST_SEED", size(1, setting("ZKCOORD_TEST_LONG_SEED", 1)));
    eprintln!("ZKCOORD_TEST_SEED={seed}");
    seed
}
