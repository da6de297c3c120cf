//! Refuses a schedule that was meant in the host's time zone, but names none and so is read in UTC.
//!
//! A scheduler such as cron calls in local time. Its calls would then be skipped, or run hours late, and nothing would show it.

use super::schedule::{Schedule, Zone};
use crate::error::{Error, Result};

/// How long before and after a scheduled time a call counts as made for it, in milliseconds.
const EARLY: i64 = 60_000;
const LATE: i64 = 5 * 60_000;

/// Checks a call at `asked` that found no run due. `utc` is its schedule, and `host` the zone of this host.
///
/// # Errors
/// `INVALID_ARGUMENT` if the call is on time in the host's zone, but not in UTC.
pub(super) fn check(utc: &Schedule, host: &Zone, asked: i64) -> Result<()> {
    let is_on_time =
        |schedule: &Schedule| schedule.next(asked - LATE).is_some_and(|time| time <= asked + EARLY);
    if is_on_time(utc) || !is_on_time(&Schedule { zone: host.clone(), ..utc.clone() }) {
        return Ok(());
    }
    let problem = "is due now in this host's time zone, but not in UTC, which applies without tz; set tz to the zone of \
                   your scheduler, like \"Europe/Berlin\", or to \"UTC\"";
    Err(Error::invalid_argument("schedule", &*utc.expression.text, problem))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::once::schedule::tests::at;

    #[test]
    fn only_a_call_that_is_on_time_in_the_zone_of_its_host_alone_is_refused() {
        for (times, zone, asked, is_refused) in [
            ("0 3", "Asia/Tokyo", "18:00:01", true),
            ("0 3", "Asia/Tokyo", "17:59:30", true),
            ("0 3", "Asia/Tokyo", "18:04:00", true),
            ("0 3", "Asia/Tokyo", "18:06:00", false),
            ("0 3", "Asia/Tokyo", "03:00:01", false),
            ("0 3", "Europe/London", "03:00:01", false),
            ("0 *", "Asia/Tokyo", "18:00:01", false),
            ("0 *", "Asia/Kolkata", "18:30:01", true),
            ("*/5 *", "Asia/Kathmandu", "18:00:01", false),
        ] {
            let schedule = Schedule::decode(&format!("UTC {times} * * *")).unwrap();
            let checked = check(&schedule, &Zone::named(zone).unwrap(), at(&format!("2027-01-09T{asked}Z")));
            assert_eq!(checked.is_err(), is_refused, "{times} {zone} {asked}");
        }
    }

    #[test]
    fn the_zone_of_the_host_is_read_from_each_form_of_tz() {
        let schedule = Schedule::decode("UTC 0 3 * * *").unwrap();
        for tz in ["Asia/Tokyo", ":Asia/Tokyo", "JST-9"] {
            let zone = Zone::of_variable(tz).unwrap();
            assert!(check(&schedule, &zone, at("2027-01-09T18:00Z")).is_err(), "{tz}");
        }
        for tz in ["", "/nonexistent", "no such zone"] {
            assert!(Zone::of_variable(tz).is_none(), "{tz}");
        }
    }
}
