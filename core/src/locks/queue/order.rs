//! The order of a whole queue. It is read once from a listing, and shared by all attempts that got that listing.

use std::ops::Range;

use super::node_name::{ContenderName, Kind, Library};
use super::position::{Position, exhausted_position, is_sequence_exhausted};
use crate::session::Names;

/// The contenders of a listing in the order of their numbers. Finding a position in it takes a binary search.
#[derive(Debug)]
pub(crate) struct Order {
    entries: Vec<OrderEntry>,
    /// If the directory's sequence numbers are exhausted, the index in the listing of a name that shows this.
    exhausted: Option<u32>,
    /// Some names are not those of a known recipe.
    has_unknown_names: bool,
    /// Some nodes were created by kazoo.
    has_kazoo_names: bool,
}

/// One contender in the order. It refers to its name by index, to stay small in a long queue.
#[derive(Debug)]
struct OrderEntry {
    sequence: i32,
    /// The index of its name in the listing.
    name: u32,
    /// The number of contenders up to and including this one that exclude readers.
    writers: u32,
    /// The index in `Order::entries` of the nearest contender, up to and including this one, that excludes readers.
    last_writer: u32,
}

/// Returns whether there is a contender with this name.
pub(super) fn contains(names: &Names, name: &str) -> bool {
    match &names[..] {
        [only] => only == name,
        _ => names.derived(Order::new).contains(names, name),
    }
}

/// Returns whether the listing has names of no known recipe, which may only look like contenders.
pub(super) fn has_unknown_names(names: &Names) -> bool {
    names.len() > 1 && names.derived(Order::new).has_unknown_names
}

/// Returns whether a listing with the attempt's own node also has a node of kazoo.
pub(super) fn has_kazoo_names(names: &Names) -> bool {
    names.len() > 1 && names.derived(Order::new).has_kazoo_names
}

/// Returns why the holder cannot be determined, if the sequence numbers of these contenders give no order.
pub(crate) fn why_unordered(names: &[String]) -> Option<String> {
    let order = Order::new(names);
    let first = order.entries.first()?.contender(names)?;
    match order.position(names, first.name, first.kind()) {
        Position::Ambiguous(why) => Some(why),
        _ => None,
    }
}

/// Returns the position of the contender that is named `own` and is of this kind.
pub(super) fn position(names: &Names, own: &str, kind: Kind) -> Position {
    match &names[..] {
        // Skip building the order for a single contender, which is the common case.
        [only]
            if only == own
                && ContenderName::parse(own).is_some_and(|own| !is_sequence_exhausted(own.sequence)) =>
        {
            Position::First
        }
        _ => names.derived(Order::new).position(names, own, kind),
    }
}

impl Order {
    pub(crate) fn new(names: &[String]) -> Order {
        let parsed = names.iter().zip(0_u32..);
        let parsed = parsed.filter_map(|(name, index)| Some((ContenderName::parse(name)?, index)));
        let (mut has_unknown_names, mut has_kazoo_names) = (false, false);
        let parsed = parsed.inspect(|(name, _)| {
            has_unknown_names |= !name.is_known();
            has_kazoo_names |= name.library() == Library::Kazoo;
        });
        // The index is part of the sort key, so that contenders with equal sequence numbers keep their order from the listing.
        let mut keys: Vec<_> =
            parsed.map(|(name, index)| (name.sequence, index, name.excludes(Kind::Read))).collect();
        keys.sort_unstable();
        let mut order = Order {
            entries: Vec::with_capacity(keys.len()),
            exhausted: None,
            has_unknown_names,
            has_kazoo_names,
        };
        let (mut writers, mut last_writer) = (0, 0);
        for (sequence, name, excludes_readers) in keys {
            if is_sequence_exhausted(sequence) {
                order.exhausted.get_or_insert(name);
            }
            if excludes_readers {
                (writers, last_writer) = (writers + 1, order.entries.len() as u32);
            }
            order.entries.push(OrderEntry { sequence, name, writers, last_writer });
        }
        order
    }

    /// Returns the position of the contender that is named `own` and is of this kind, among the `names` that the order was made
    /// of.
    pub(crate) fn position(&self, names: &[String], own: &str, kind: Kind) -> Position {
        if !self.contains(names, own) {
            return Position::Missing;
        }
        let equals = self.same_sequence_range(own);
        if let Some(last) = self.exhausted {
            return exhausted_position(&names[last as usize]);
        }
        let excluding = |entry: &&OrderEntry| {
            entry.name(names) != own && entry.contender(names).is_some_and(|it| it.excludes(kind))
        };
        if let Some(other) = self.entries[equals.clone()].iter().find(excluding) {
            return Position::Ambiguous(format!("{:?} and {own:?} have the same number", other.name(names)));
        }
        let Some((nearest, ahead)) = self.ahead(equals.start, kind) else { return Position::First };
        let may_be_downgraded =
            kind != Kind::Read && nearest.contender(names).is_some_and(|it| it.may_be_downgraded());
        let second = match &self.entries[..equals.start] {
            [.., second, _] if kind != Kind::Read && !may_be_downgraded => {
                Some(second.name(names).to_owned())
            }
            _ => None,
        };
        let (predecessor, decisive) = (nearest.name(names).to_owned(), ahead == 1 && !may_be_downgraded);
        Position::Behind { predecessor, ahead, decisive, second }
    }

    /// Returns the contenders ahead of the one that is named `own`, the nearest first.
    pub(super) fn contenders_ahead<'a>(
        &'a self,
        names: &'a [String],
        own: &str,
    ) -> impl Iterator<Item = ContenderName<'a>> + use<'a> {
        let ahead = &self.entries[..self.same_sequence_range(own).start];
        ahead.iter().rev().filter_map(|entry| entry.contender(names))
    }

    /// Returns whether the contender with this name holds the lock, as far as the names tell: no other contender ahead excludes
    /// it. A write lock and the read lock to which it is being downgraded do not exclude each other.
    pub(crate) fn is_holder(&self, names: &[String], name: &str) -> bool {
        let Some(this) = ContenderName::parse(name) else { return false };
        let equals = self.same_sequence_range(name);
        let mut others = self.entries[equals.clone()].iter().filter(|entry| entry.name(names) != name);
        let is_tied = others.any(|entry| {
            let other = entry.contender(names);
            other.is_some_and(|other| other.excludes(this.kind()) && !other.shares_position_with(&this))
        });
        self.exhausted.is_none() && !is_tied && self.ahead(equals.start, this.kind()).is_none()
    }

    /// Returns how many of the lock's current holders block a contender of the given kind.
    pub(crate) fn holders(&self, names: &[String], kind: Kind) -> usize {
        let holders = self.entries.iter().take_while(|entry| self.is_holder(names, entry.name(names)));
        holders.filter(|entry| entry.contender(names).is_some_and(|it| it.excludes(kind))).count()
    }

    fn contains(&self, names: &[String], name: &str) -> bool {
        self.entries[self.same_sequence_range(name)].iter().any(|entry| entry.name(names) == name)
    }

    /// Returns the range of `entries` with the same sequence number as `name`. The range is empty if `name` is not a contender's
    /// name.
    fn same_sequence_range(&self, name: &str) -> Range<usize> {
        let Some(sequence) = ContenderName::parse(name).map(|name| name.sequence) else { return 0..0 };
        let start = self.entries.partition_point(|entry| entry.sequence < sequence);
        start..start + self.entries[start..].partition_point(|entry| entry.sequence == sequence)
    }

    /// Among the first `count` contenders, finds those that block a contender of the given kind. Returns the last of them, and
    /// how many there are.
    fn ahead(&self, count: usize, kind: Kind) -> Option<(&OrderEntry, usize)> {
        let last = self.entries[..count].last()?;
        match kind {
            Kind::Read if last.writers == 0 => None,
            Kind::Read => Some((&self.entries[last.last_writer as usize], last.writers as usize)),
            _ => Some((last, count)),
        }
    }
}

impl OrderEntry {
    fn name<'a>(&self, names: &'a [String]) -> &'a str {
        &names[self.name as usize]
    }

    fn contender<'a>(&self, names: &'a [String]) -> Option<ContenderName<'a>> {
        ContenderName::parse(self.name(names))
    }
}
