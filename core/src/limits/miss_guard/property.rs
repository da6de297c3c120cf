//! The property test for parsing a key's record of misses; see `parsers/`.

use std::time::Duration;

use super::AbsenceRules;
use super::record::{KeyState, Record, has_misses};
use crate::error::Result;
use crate::ledger::property::NOW;

const RULES: AbsenceRules =
    AbsenceRules { threshold: 2, window: Duration::from_secs(10), hold: Duration::from_millis(1) };

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let once = Record::default().after_miss(NOW, RULES);
    vec![once.encode(), once.after_miss(NOW, RULES).encode()]
}

pub(crate) fn check(data: &[u8]) -> Result<()> {
    let record = Record::decode("/a", data)?;
    assert_eq!(has_misses(data), !record.is_empty());
    for record in [record.after_miss(NOW, RULES), record] {
        assert_eq!(Record::decode("/a", &record.encode()).expect("read again"), record);
        if let KeyState::Uncertain(wait) = record.state(NOW) {
            assert!(wait <= Duration::from_secs(25 * 3600), "a lookup would wait for {wait:?}");
        }
    }
    Ok(())
}
