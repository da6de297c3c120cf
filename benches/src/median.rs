//! The median of the rounds, and how far it can be trusted.
//!
//! From six rounds on, a median has a 95 % confidence interval. If a goal lies within it, the run does not decide that goal. The interval
//! assumes independent rounds, so two runs may differ by more.

/// The chance that the true median is outside of its [`interval`].
const RISK: f64 = 0.05;

/// Returns the median. It is not a number if there are no values.
pub(crate) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        n if n % 2 == 1 => values[n / 2],
        n => f64::midpoint(values[n / 2 - 1], values[n / 2]),
    }
}

/// Returns the confidence interval of the median, or `None` if there are too few values for one.
///
/// Each independent value is below the true median with a chance of one half, whatever the distribution. So the number of those that
/// are is binomial, which tells how many values can be left out at both ends (the sign test).
pub(crate) fn interval(mut values: Vec<f64>) -> Option<[f64; 2]> {
    values.sort_unstable_by(f64::total_cmp);
    let n = values.len();
    // The logarithm of the chance of exactly `below` values, which would be too small for a float with a thousand rounds.
    let (mut exactly, mut at_most) = (-(n as f64) * std::f64::consts::LN_2, 0.0);
    let is_unlikely = |below: &usize| {
        at_most += exactly.exp();
        exactly += ((n - below) as f64 / (below + 1) as f64).ln();
        at_most <= RISK / 2.0
    };
    let left_out = (0..n).take_while(is_unlikely).last()?;
    Some([values[left_out], values[n - 1 - left_out]])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ranks are those of the tables of the sign test.
    #[test]
    fn an_interval_lies_between_two_ranks() {
        let of = |n: u32| interval((1..=n).rev().map(f64::from).collect());
        assert_eq!([of(0), of(5)], [None; 2]);
        assert_eq!(
            [of(6), of(9), of(21), of(100)],
            [[1.0, 6.0], [2.0, 8.0], [6.0, 16.0], [40.0, 61.0]].map(Some)
        );
    }
}
