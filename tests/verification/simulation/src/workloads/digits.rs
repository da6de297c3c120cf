//! Amounts that can be told apart in their sum: add number n is 4 to the power of n. An add that counts twice shows as a digit 2.

/// The number of adds whose sum fits into a counter.
pub const MAX_ADDS: usize = 31;

pub fn amount(add: usize) -> u64 {
    1 << (2 * add)
}

/// Returns how often an add is in a sum.
pub fn times(sum: u64, add: usize) -> u64 {
    sum >> (2 * add) & 3
}

/// Returns whether a sum consists of the first `adds` amounts only, each at most once.
pub fn is_sum_of(sum: u64, adds: usize) -> bool {
    sum & !(0..adds).map(amount).sum::<u64>() == 0
}
