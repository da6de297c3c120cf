//! The fields of a cron expression, and the advice for one that is invalid.

pub(super) struct Field {
    name: &'static str,
    first: usize,
    pub(super) last: usize,
    /// The names of the values from `first` on, if they have any.
    names: &'static [&'static str],
    example: &'static str,
}

const MONTHS: &[&str] = &["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
const WEEKDAYS: &[&str] = &["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

pub(super) const FIELDS: [Field; 6] = [
    Field { name: "second", first: 0, last: 59, names: &[], example: "*/15" },
    Field { name: "minute", first: 0, last: 59, names: &[], example: "*/15" },
    Field { name: "hour", first: 0, last: 23, names: &[], example: "9-17" },
    Field { name: "day of the month", first: 1, last: 31, names: &[], example: "1,15" },
    Field { name: "month", first: 1, last: 12, names: MONTHS, example: "JAN-MAR" },
    Field { name: "weekday", first: 0, last: 6, names: WEEKDAYS, example: "MON-FRI" },
];

/// Returns a message that names the first invalid field and suggests a valid spelling. To find the field, each one is passed to
/// `is_valid` with all other fields set to `*`.
pub(super) fn explain(expression: &str, is_valid: impl Fn(&str) -> bool) -> Option<String> {
    let texts: Vec<_> = expression.split_whitespace().collect();
    let omitted = FIELDS.len().checked_sub(texts.len()).filter(|omitted| *omitted <= 1)?;
    let accepts = |index: usize, text: &str| {
        let mut alone = ["*"; FIELDS.len()];
        alone[index] = text;
        is_valid(&alone.join(" "))
    };
    let (index, text) = (omitted..).zip(texts).find(|(index, text)| !accepts(*index, text))?;
    let field @ Field { name, first, last, example, .. } = &FIELDS[index];
    let items = text.split(',').map(|item| field.without_wrap(item).unwrap_or_else(|| item.to_owned()));
    let corrected = items.collect::<Vec<_>>().join(",");
    Some(if accepts(index, &corrected) {
        format!("the {name} field has a range that wraps around; write {corrected:?}")
    } else {
        format!(
            "the {name} field must be a star, values from {first} to {last}, ranges or steps, like {example:?}"
        )
    })
}

impl Field {
    /// Rewrites a range that wraps around, such as `22-2`. Returns `None` for any other item.
    fn without_wrap(&self, item: &str) -> Option<String> {
        let (plus, item) = item.split_at(usize::from(item.starts_with('+')));
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        let step = step.parse().ok().filter(|step| *step > 0)?;
        let (from, to) = range.split_once('-')?;
        let (from, to) = self.value(from).zip(self.value(to)).filter(|(from, to)| from > to)?;
        if step == 1 && self.names.is_empty() {
            return Some(format!("{from}-{},{}-{to}", self.last, self.first));
        }
        let spell = |value: usize| {
            self.names.get(value - self.first).map_or(value.to_string(), |name| name.to_string())
        };
        let values: Vec<_> = (from..=self.last).chain(self.first..=to).step_by(step).map(spell).collect();
        Some(format!("{plus}{}", values.join(",")))
    }

    fn value(&self, text: &str) -> Option<usize> {
        match self.names.iter().position(|name| name.eq_ignore_ascii_case(text)) {
            Some(index) => Some(self.first + index),
            None => text.parse().ok().filter(|value| (self.first..=self.last).contains(value)),
        }
    }
}
