//! Short lists.

/// A list that stores a single item without allocating, for lists that nearly always have just one.
pub(crate) type Few<T> = smallvec::SmallVec<T, 1>;
