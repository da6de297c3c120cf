//! Short lists.

/// A list that needs no allocation for a single item, which is what it has nearly always.
pub(crate) type Few<T> = smallvec::SmallVec<[T; 1]>;
