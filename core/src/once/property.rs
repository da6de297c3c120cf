//! The property test for parsing a job's record, history, adoptions and control state; see `parsers/`.

use std::sync::LazyLock;

use super::adoptions::Adoptions;
use super::control::Control;
use super::history::History;
use super::last_success::LastSuccess;
use super::record::Record;
use super::recurrence::Recurrence;
use super::retries::Retries;
use super::schedule::Schedule;
use super::skip::SkipReason;
use crate::error::Result;

const NOW: i64 = 1_790_000_000_000;
const DAY: i64 = 86_400_000;

pub(crate) fn samples() -> Vec<Vec<u8>> {
    [
        "once 1 done 1789990000123 1789990000000 86400000 web-1:4711",
        "once 1 running 5 -7 0 ü",
        "runs 1 1789990000123 500 - Europe/Berlin 30 2 * * MON-FRI",
        "runs 1 - - 7 -",
        "schedules 1 5;9 UTC 0 4 * * *;7 Asia/Tokyo @daily",
        "control 1;attempts 2 3 1789990000123 -;triggered;paused 1789990000456 ops-1:4711",
        "retries 1 1789990000123 2 1789990000001 returned",
        "success 1 1789990000123 1789990000000",
    ]
    .map(Vec::from)
    .into()
}

pub(crate) fn check(data: &[u8]) -> Result<()> {
    check_record(data)
        .or_else(|_| check_history(data))
        .or_else(|_| check_adoptions(data))
        .or_else(|_| check_control(data))
        .or_else(|_| check_retries(data))
        .or_else(|_| check_last_success(data))
}

fn check_last_success(data: &[u8]) -> Result<()> {
    let success = LastSuccess::decode("/a", data)?;
    assert_eq!(LastSuccess::decode("/a", &success.encode()).expect("read again"), success);
    Ok(())
}

fn check_retries(data: &[u8]) -> Result<()> {
    let retries = Retries::decode("/a", data)?;
    assert_eq!(Retries::decode("/a", &retries.encode()).expect("read again"), retries);
    Ok(())
}

fn check_control(data: &[u8]) -> Result<()> {
    let control = Control::decode("/a", data)?;
    assert_eq!(Control::decode("/a", &control.encode()).expect("read again"), control);
    let _time = control.attempts.map(|attempts| super::policy::retry_time(attempts, &control, NOW));
    Ok(())
}

fn check_adoptions(data: &[u8]) -> Result<()> {
    let adoptions = Adoptions::decode("/a", data)?;
    assert_eq!(Adoptions::decode("/a", &adoptions.encode()).expect("read again"), adoptions);
    Ok(())
}

fn check_record(data: &[u8]) -> Result<()> {
    let Some(record) = Record::decode("/a", data)? else { return Ok(()) };
    static DAILY: LazyLock<Schedule> = LazyLock::new(|| Schedule::decode("UTC 0 2 * * *").expect("valid"));
    let daily = DAILY.clone();
    for recurrence in
        [Recurrence::Never, Recurrence::Every(1), Recurrence::Every(DAY), Recurrence::Schedule(daily)]
    {
        use_record(&recurrence, &record);
    }
    assert_eq!(Record::decode("/a", &record.encode()).expect("read again").as_ref(), Some(&record));
    let _turn = record.into_skip(SkipReason::Done);
    Ok(())
}

fn check_history(data: &[u8]) -> Result<()> {
    let history = History::decode("/a", data)?;
    assert_eq!(History::decode("/a", &history.encode()).expect("read again"), history);
    if let Some(Ok(schedule)) = history.schedule.as_deref().map(Schedule::decode) {
        assert_eq!(Schedule::decode(&schedule.encode()).expect("read again").encode(), schedule.encode());
        let recurrence = Recurrence::Schedule(schedule);
        use_record(&recurrence, &recurrence.run(None, NOW - DAY, NOW - DAY, "a"));
    }
    Ok(())
}

/// Runs a client's decision logic on the record `last`, and checks that the record that it would write can be decoded again.
fn use_record(recurrence: &Recurrence, last: &Record) {
    let _next = recurrence.next(last);
    if recurrence.is_due(last, NOW, NOW + 1) {
        let run = recurrence.run(Some(last), NOW, NOW + 1, "a");
        assert_eq!(Record::decode("/a", &run.encode()).expect("read again"), Some(run));
    }
}
