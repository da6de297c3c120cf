//! Random choices, all from the generator of the run's thread.

pub fn chance(probability: f64) -> bool {
    fastrand::f64() < probability
}

pub fn one_of<T: Clone>(choices: &[T]) -> T {
    choices[fastrand::usize(..choices.len())].clone()
}

/// Returns a number from 1 to `max`. Each order of magnitude is as likely as any other, because faults hide at all scales of time.
pub fn up_to(max: u64) -> u64 {
    (max as f64).powf(fastrand::f64()).round() as u64
}
