//! A round-trip property test for the encoding of any ledger model; see `parsers/`.

use super::Model;
use crate::error::{ErrorCode, Result};
use crate::session::LeaderTimeRange;

/// A time in the year 2026.
pub(crate) const NOW: LeaderTimeRange =
    LeaderTimeRange { earliest: 1_790_000_000_000_000, latest: 1_790_000_000_002_000 };

/// Decodes `data` and applies `changes` at the present, a later and an earlier time. Asserts that every intermediate state
/// survives encoding and decoding.
pub(crate) fn check<M: Model>(model: &M, data: &[u8], changes: &[M::Change]) -> Result<()> {
    let decoded = model.decode("/a", data)?;
    for later in [0, 3_600_000_000, -3_600_000_000] {
        let mut state = decoded.clone();
        let now = LeaderTimeRange { earliest: NOW.earliest + later, latest: NOW.latest + later };
        for change in changes {
            assert_round_trip(model, &state, data.len());
            if let Err(error) = model.apply(&mut state, change, now) {
                assert_ne!(error.code(), ErrorCode::Internal, "{error}");
            }
        }
        assert_round_trip(model, &state, data.len());
    }
    Ok(())
}

fn assert_round_trip<M: Model>(model: &M, state: &M::State, first_length: usize) {
    let bytes = model.encode(state);
    assert!(bytes.len() < 4 * first_length + 1000, "{first_length} bytes have become {}", bytes.len());
    let again = model.decode("/a", &bytes).unwrap_or_else(|_| panic!("cannot read {}", bytes.escape_ascii()));
    assert_eq!((model.encode(&again), model.expiry(&again)), (bytes, model.expiry(state)));
}
