//! Parses cron expressions, and handles the differences between the dialects of crontab, Quartz and Spring.

use std::sync::Arc;

use croner::Cron;
use croner::parser::{CronParser, FixedTimeRule, Year};

use super::fields::{FIELDS, explain};
use crate::error::{Error, Result};
use crate::util::debug::debug_fields;

const MAX_BYTES: usize = 1000;

/// A valid cron expression, which matches at least one time.
#[derive(Clone)]
pub(super) struct Expression {
    /// The expression, translated to the dialect of the croner crate. This form is stored, so that every release interprets it
    /// the same way.
    pub(super) text: Arc<str>,
    pub(super) cron: Arc<Cron>,
}

debug_fields!(Expression, text);

impl Expression {
    /// Parses an expression that a program has given.
    ///
    /// # Errors
    /// Those of [`parse`](Expression::parse); `INVALID_ARGUMENT` if Quartz or Spring would run the job on other days.
    pub(super) fn parse_unambiguous(given: &str) -> Result<Expression> {
        let expression = Expression::parse(given)?;
        match expression.ambiguity() {
            Some(advice) => {
                Err(Error::invalid_argument("schedule", given, format!("is ambiguous: {advice}")))
            }
            None => Ok(expression),
        }
    }

    /// Parses an expression, even an ambiguous one, which an earlier release may have stored.
    ///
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
        // Decide here how the job behaves at a daylight saving change, because croner would decide by how the expression is
        // spelled. `All` makes croner treat the times as fixed. `SingleValue` makes it treat several times as an interval.
        let fixed = parse(FixedTimeRule::All)?;
        let cron = if is_interval(&fixed) { parse(FixedTimeRule::SingleValue)? } else { fixed };
        // Check that the expression ever matches. croner searches up to the year 5000, so starting in 4950 keeps the search
        // short. That is enough, because the combinations of leap days and weekdays repeat within 40 years.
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
        let (ours, theirs) = (with_weekday_names(weekday, 0)?, with_weekday_names(weekday, 1)?);
        (looks_like_quartz && ours != theirs).then(|| {
            format!("{weekday} means {ours} here, but {theirs} in Quartz; write the weekdays by name")
        })
    }
}

/// Returns the advice with which [`Once::schedule`](crate::Once::schedule) refuses an expression that Quartz or Spring would read
/// differently.
///
/// # Examples
/// ```
/// assert!(zkcoord::schedule_ambiguity("0 0 9 ? * 2-6").unwrap().contains("MON-FRI in Quartz"));
/// assert_eq!(zkcoord::schedule_ambiguity("0 0 9 ? * MON-FRI"), None);
/// ```
pub fn schedule_ambiguity(expression: &str) -> Option<String> {
    Expression::parse(expression).ok()?.ambiguity()
}

/// Returns whether the expression describes an interval, such as "every 15 minutes", rather than fixed times of day. At a
/// daylight saving change, an interval keeps its length, while each fixed time still runs exactly once.
///
/// Vixie cron decides this by whether the minute or hour field starts with a star. This function checks whether the field could
/// be written with a star, so that equivalent spellings behave alike.
fn is_interval(cron: &Cron) -> bool {
    let is_star = |values: Vec<u16>, end: u16| match values[..] {
        [0, step, _, ..] | [0, step @ 30] => values.into_iter().eq((0..end).step_by(step.into())),
        // Any other values are fixed times. That includes pairs such as midnight and noon, although they could be written as
        // `*/12`.
        _ => false,
    };
    let times = &cron.pattern;
    let hours = times.hours.values();
    // Treat repeating minutes or seconds as an interval only if the job runs in consecutive hours. Otherwise a job like
    // `*/30 2 * * *` would lose all its runs on the day when that hour is skipped.
    let spans_hours = hours.windows(2).any(|pair| pair[0] + 1 == pair[1]);
    is_star(hours, 24)
        || spans_hours && (is_star(times.minutes.values(), 60) || is_star(times.seconds.values(), 60))
}

/// Rewrites the crontab syntax that croner would reject or interpret differently. For example, the minutes `5/10` become
/// `5-59/10`.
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
    // In a crontab, both day fields must match if one of them starts with a star. croner needs a `+` before the weekday for that.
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

/// Replaces weekday numbers with names, in a dialect where Sunday has the number `sunday`. Returns `None` if a number is out of
/// range.
fn with_weekday_names(field: &str, sunday: usize) -> Option<String> {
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
