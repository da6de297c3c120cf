//! The figures of a cell, their text form, and when one is clearly worse than another.

use std::collections::BTreeMap;
use std::fmt;

use crate::program::KINDS;

/// A figure's name, and the most that it may be for one client, given what it was before.
type Column = (&'static str, fn(f64) -> f64);

/// The wait is in tenths of a second, from the end of the fault to a successful write. Unknown outcomes are those of guarded writes.
const COLUMNS: [Column; 5] = [
    ("wait", |before| 1.3 * before + 15.0),
    ("connections", |before| 2.0 * before + 4.0),
    ("locks-lost", |before| before),
    ("sessions-lost", |before| before),
    ("unknown-outcomes", |before| before),
];

pub type Row = [u64; COLUMNS.len()];

#[derive(Clone, Copy, Default)]
pub struct Figures {
    /// For each kind of client, the sums over the clients of that kind.
    rows: [Row; KINDS.len()],
    /// The connections that servers refused because of their limit for one address.
    refusals: u64,
}

/// A figure that got worse. The values are those of one client, except for refusals.
pub struct Loss {
    /// The kind of client and the name of the figure, such as `writer locks-lost`.
    pub name: String,
    pub before: f64,
    pub after: f64,
}

impl Figures {
    /// Adds up the rows of clients whose kinds take turns.
    pub fn new(clients: &[Row], refusals: u64) -> Figures {
        let sum =
            |kind, column: usize| clients.iter().skip(kind).step_by(KINDS.len()).map(|row| row[column]).sum();
        Figures {
            rows: std::array::from_fn(|kind| std::array::from_fn(|column| sum(kind, column))),
            refusals,
        }
    }

    /// Chooses each figure from two runs, with `u64::min` or `u64::max`.
    pub fn merge(self, other: Figures, choose: fn(u64, u64) -> u64) -> Figures {
        let row = |kind: usize| {
            std::array::from_fn(|column| choose(self.rows[kind][column], other.rows[kind][column]))
        };
        Figures { rows: std::array::from_fn(row), refusals: choose(self.refusals, other.refusals) }
    }

    /// Returns the figures that are clearly worse than `before`, in a cell with so many clients.
    pub fn losses(&self, before: &Figures, clients: usize) -> Vec<Loss> {
        let mut losses = Vec::new();
        for (kind, (kind_name, _)) in KINDS.into_iter().enumerate() {
            for (column, (name, limit)) in COLUMNS.into_iter().enumerate() {
                let [before, after] =
                    [before, self].map(|it| it.rows[kind][column] as f64 / (clients / KINDS.len()) as f64);
                if after > limit(before) {
                    losses.push(Loss { name: format!("{kind_name} {name}"), before, after });
                }
            }
        }
        if self.refusals > 2 * before.refusals + 10 {
            let (before, after) = (before.refusals as f64, self.refusals as f64);
            losses.push(Loss { name: "all refusals".into(), before, after });
        }
        losses
    }

    fn parse(text: &str) -> Option<Figures> {
        let (mut figures, mut words) = (Figures::default(), text.split(' '));
        for row in &mut figures.rows {
            for (figure, number) in row.iter_mut().zip(words.next()?.split(',')) {
                *figure = number.parse().ok()?;
            }
        }
        figures.refusals = words.next().map_or(Some(0), |word| word.parse().ok())?;
        Some(figures)
    }
}

/// Writes a word for each row, and one for the refusals. Trailing zeros are left out.
impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word =
            |row: Row| row.map(|figure| figure.to_string()).join(",").trim_end_matches(",0").to_owned();
        f.write_str(&self.rows.map(word).join(" "))?;
        if self.refusals > 0 { write!(f, " {}", self.refusals) } else { Ok(()) }
    }
}

/// Reads what `--print` has written, and returns the figures by the labels of their cells.
pub fn parse_all(text: &str) -> Result<BTreeMap<String, Figures>, String> {
    let (mut all, mut section) = (BTreeMap::new(), "");
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        if let Some(header) = line.strip_prefix('[') {
            section = header.trim_end_matches(']');
            continue;
        }
        let parsed = line.split_once(' ').and_then(|(name, figures)| Some((name, Figures::parse(figures)?)));
        let (name, figures) = parsed.ok_or_else(|| format!("cannot read the figures {line:?}"))?;
        all.insert(format!("{section} {name}"), figures);
    }
    Ok(all)
}
