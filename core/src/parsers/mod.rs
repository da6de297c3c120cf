//! One property for each parser. It is only built for the seeded tests (`tests.rs`) and for the fuzz targets (`tests/verification/fuzz`).
//!
//! A property takes arbitrary bytes, and returns the parser's error if the parser rejects them. Otherwise it checks that the value
//! survives encoding and decoding, and uses the value as its recipe would. A violation or an arithmetic overflow causes a panic.
//!
//! The properties that need the private parts of a recipe are in its folder, as `property.rs`.

mod answers;
#[cfg(test)]
mod damage;
mod texts;

use crate::counters::{counter, window_counter};
use crate::error::{ErrorCode, Result};
use crate::limits::{miss_guard, rate_limiter};
use crate::locks::queue;
use crate::{once, shards};

/// A parser with its property.
#[derive(Debug)]
pub struct Parser {
    /// The name of its fuzz target.
    pub name: &'static str,
    /// Returns inputs that it accepts.
    pub samples: fn() -> Vec<Vec<u8>>,
    property: fn(&[u8]) -> Result<()>,
    refusal: ErrorCode,
}

macro_rules! parser {
    ($name:literal, $($module:ident)::+, $refusal:ident) => {
        Parser {
            name: $name,
            samples: $($module)::+::samples,
            property: $($module)::+::check,
            refusal: ErrorCode::$refusal,
        }
    };
}

/// All parsers.
pub static PARSERS: [Parser; 11] = [
    parser!("connect_string", texts::connect_string, InvalidArgument),
    parser!("path", texts::path, InvalidArgument),
    parser!("node_names", queue::property, BadData),
    parser!("counter", counter::property, BadData),
    parser!("window_counter", window_counter::property, BadData),
    parser!("rate_limiter", rate_limiter::property, BadData),
    parser!("ticket_pool", rate_limiter::property::pool, BadData),
    parser!("miss_guard", miss_guard::property, BadData),
    parser!("job", once::property, BadData),
    parser!("shard_plan", shards::property, BadData),
    parser!("answers", answers, ConnectionLost),
];

impl Parser {
    /// Checks the property for one input. Returns whether the parser accepts it.
    pub fn check(&self, input: &[u8]) -> bool {
        let Err(error) = (self.property)(input) else { return true };
        assert_eq!(error.code(), self.refusal, "{error}");
        // The message must not quote all of the bad data, because a node may hold a megabyte.
        assert!(self.refusal != ErrorCode::BadData || error.message().len() < 400, "{error}");
        false
    }
}

#[cfg(test)]
mod tests;
