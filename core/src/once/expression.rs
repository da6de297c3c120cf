//! Cron expressions, and the dialects that they are copied from.

use std::collections::BTreeSet;
use std::sync::Arc;

use croner::Cron;
use croner::parser::{CronParser, FixedTimeRule, Year};
use parking_lot::Mutex;

use super::fields::{FIELDS, explain};
use crate::context::{Context, PerClient};
use crate::error::{Error, Result};
use crate::util::debug::debug_fields;

const MAX_BYTES: usize = 1000;

/// A cron expression that names at least one time.
#[derive(Clone)]
pub(super) struct Expression {
    /// In croner's dialect, so that every release reads the stored text alike.
    pub(super) text: Arc<str>,
    pub(super) cron: Arc<Cron>,
}

debug_fields!(Expression, text);

impl Expression {
    /// # Errors
    /// `INVALID_ARGUMENT` if the text is no cron expression, or names a day that does not exist.
    pub(super) fn parse(given: &str) -> Result<Expression> {
        const SYNTAX: &str =
            "must be minute, hour, day of the month, month and weekday, like \"30 2 * * MON-FRI\"";
        let refuse = |problem: String| Error::invalid_argument("schedule", given, problem);
        let text =
            (given.len() <= MAX_BYTES).then(|| translate(given)).filter(|text| text.len() <= MAX_BYTES);
        let text = text.ok_or_else(|| refuse(format!("must be at most {MAX_BYTES} bytes long")))?;
        if !matches!(text.split(' ').count(), 5 | 6) && !text.starts_with('@') {
            return Err(refuse(SYNTAX.into()));
        }
        let parse = |rule| {
            let parser = CronParser::builder().year(Year::Disallowed).fixed_time_rule(rule).build();
            parser.parse(&text).map_err(|error| {
                refuse(explain(given, |alone| parser.parse(&translate(alone)).is_ok()).unwrap_or_else(|| {
                    format!("{SYNTAX} ({:.200})", error.to_string().replace(char::is_control, "?"))
                }))
            })
        };
        // croner's own rules look at the spelling. `All` forces fixed times, and `SingleValue` an interval if there are several.
        let fixed = parse(FixedTimeRule::All)?;
        let cron = if is_interval(&fixed) { parse(FixedTimeRule::SingleValue)? } else { fixed };
        // The search for a time ends with the year 5000. Leap years and weekdays have repeated within 40 years.
        match cron.find_next_occurrence(&jiff::civil::date(4950, 1, 1).at(0, 0, 0, 0), true) {
            Ok(_) => Ok(Expression { text: text.into(), cron: Arc::new(cron) }),
            Err(_) => Err(refuse("names no day that exists".into())),
        }
    }

    /// Returns advice if Quartz or Spring would run the job on other days.
    fn ambiguity(&self) -> Option<String> {
        let [_, _, _, day, _, weekday] = self.text.split(' ').collect::<Vec<_>>()[..] else { return None };
        if is_restricted(day) && is_restricted(weekday) && !weekday.starts_with('+') {
            return Some(format!(
                "it runs when either day field matches, but in Spring only when both do; write +{weekday} for both, \
                 or use five fields for either"
            ));
        }
        let looks_like_quartz = day == "?" || weekday.contains(['L', 'l', '#']);
        let (ours, theirs) = (with_names(weekday, 0)?, with_names(weekday, 1)?);
        (looks_like_quartz && ours != theirs).then(|| {
            format!("{weekday} means {ours} here, but {theirs} in Quartz; write the weekdays by name")
        })
    }
}

/// Returns the advice that [`Once::schedule`](crate::Once::schedule) logs if Quartz or Spring would read a valid expression differently.
///
/// # Examples
/// ```
/// assert!(zkcoord::schedule_ambiguity("0 0 9 ? * 2-6").unwrap().contains("MON-FRI in Quartz"));
/// assert_eq!(zkcoord::schedule_ambiguity("0 0 9 ? * MON-FRI"), None);
/// ```
pub fn schedule_ambiguity(expression: &str) -> Option<String> {
    Expression::parse(expression).ok()?.ambiguity()
}

/// Returns whether the job follows the clock when daylight saving time changes, instead of running once for each time of day.
///
/// Vixie cron asks whether the minutes or the hours start with a star. We ask whether they could be written that way.
fn is_interval(cron: &Cron) -> bool {
    let is_star = |values: Vec<u16>, end: u16| match values[..] {
        [0, step, _, ..] | [0, step @ 30] => values.into_iter().eq((0..end).step_by(step.into())),
        // Any other pair, such as midnight and noon, is two fixed times.
        _ => false,
    };
    let times = &cron.pattern;
    let hours = times.hours.values();
    // A job in isolated hours would lose all the runs of an hour that is skipped, with none soon after.
    let spans_hours = hours.windows(2).any(|pair| pair[0] + 1 == pair[1]);
    is_star(hours, 24)
        || spans_hours && (is_star(times.minutes.values(), 60) || is_star(times.seconds.values(), 60))
}

/// Spells out what croner would refuse, or read differently from a crontab.
fn translate(text: &str) -> String {
    let mut fields: Vec<_> = text.split_whitespace().map(str::to_owned).collect();
    for (field, max) in fields.iter_mut().rev().zip(FIELDS.iter().rev().map(|field| field.last)) {
        let with_range = |item: &str| match item.split_once('/') {
            Some((first, step)) if first.starts_with(char::is_alphanumeric) && !first.contains('-') => {
                format!("{first}-{max}/{step}")
            }
            _ => item.to_owned(),
        };
        *field = field.split(',').map(with_range).collect::<Vec<_>>().join(",");
    }
    // In a crontab, both day fields must match if one of them starts with a star.
    if let [_, _, day, _, weekday] = &mut fields[..]
        && (day.starts_with('*') || weekday.starts_with('*'))
        && is_restricted(day)
        && is_restricted(weekday)
        && !weekday.starts_with('+')
    {
        weekday.insert(0, '+');
    }
    fields.join(" ")
}

fn is_restricted(field: &str) -> bool {
    !matches!(field, "*" | "?")
}

/// Replaces the numbers of weekdays by their names. Returns `None` if a dialect that starts at `sunday` lacks one of them.
fn with_names(field: &str, sunday: usize) -> Option<String> {
    const NAMES: [&str; 8] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"];
    let named = |item: &str| {
        let (days, suffix) = item.split_at(item.find(['/', '#', 'L', 'l']).unwrap_or(item.len()));
        let days = days.split('-').map(|day| match day.parse::<usize>() {
            Ok(number) => NAMES.get(number.checked_sub(sunday)?).copied(),
            Err(_) => Some(day),
        });
        Some(days.collect::<Option<Vec<_>>>()?.join("-") + suffix)
    };
    Some(field.split(',').map(named).collect::<Option<Vec<_>>>()?.join(","))
}

/// The advice that a client has logged. A program may create its job anew for every call.
#[derive(Debug, Default)]
pub(super) struct Warnings(Mutex<BTreeSet<Arc<str>>>);

impl PerClient for Warnings {
    fn for_client(_: &Context) -> Warnings {
        Warnings::default()
    }
}

impl Warnings {
    const MAX_REMEMBERED: usize = 1000;

    /// Warns about an ambiguous expression, once.
    pub(super) fn log(&self, expression: &Expression) {
        let Some(advice) = expression.ambiguity() else { return };
        let mut logged = self.0.lock();
        if logged.len() == Warnings::MAX_REMEMBERED {
            logged.clear();
        }
        if logged.insert(expression.text.clone()) {
            drop(logged);
            tracing::warn!(schedule = &*expression.text, "the schedule is ambiguous: {advice}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_field_and_a_spelling_that_works() {
        for (template, given, field, advised) in [
            ("0 9 * * _", "FRI-MON", "weekday", "FRI,SAT,SUN,MON"),
            ("0 0 9 ? * _", "wed,6-1", "weekday", "wed,SAT,SUN,MON"),
            ("0 9 1 * _", "+sat-mon", "weekday", "+SAT,SUN,MON"),
            ("0 9 1 _ *", "NOV-FEB", "month", "NOV,DEC,JAN,FEB"),
            ("0 9 _ * *", "28-3", "day of the month", "28-31,1-3"),
            ("0 _ * * *", "22-2", "hour", "22-23,0-2"),
            ("0 _ * * *", "23-0", "hour", "23-23,0-0"),
            ("0 _ * * *", "21-4/2", "hour", "21,23,1,3"),
            ("0 _ * * *", "22-2/0", "hour", "9-17"),
            ("0 _ * * *", "24", "hour", "9-17"),
            ("_ * * * * *", "60", "second", "*/15"),
            ("0 9 * * _", "Montag", "weekday", "MON-FRI"),
        ] {
            let error = Expression::parse(&template.replace('_', given)).unwrap_err();
            assert!(error.message().contains(&format!("the {field} field")), "{error}");
            assert!(error.message().ends_with(&format!("{advised:?}")), "{error}");
            Expression::parse(&template.replace('_', advised)).unwrap();
        }
    }

    #[test]
    fn only_expressions_that_quartz_or_spring_read_differently_get_advice() {
        let advice = |text: &str| Expression::parse(text).unwrap().ambiguity();
        for (days, spellings) in [
            ("? * 2-6", &["TUE-SAT", "MON-FRI"][..]),
            ("? * 6L", &["SATL", "FRIL"]),
            ("? * 2#1,7", &["TUE#1,SUN", "MON#1,SAT"]),
            ("1-7 * MON", &["+MON"]),
        ] {
            for spelling in spellings {
                assert!(advice(&format!("0 0 9 {days}")).unwrap().contains(spelling), "{days}");
                assert_eq!(advice(&format!("0 0 9 {} {spelling}", days.rsplit_once(' ').unwrap().0)), None);
            }
            assert_eq!(advice(&format!("0 9 {days}")), None);
        }
        for clear in ["0 0 9 * * 1-5", "0 0 9 ? * 0", "0 0 9 1 * ?", "@daily"] {
            assert_eq!(advice(clear), None, "{clear}");
        }
    }
}
