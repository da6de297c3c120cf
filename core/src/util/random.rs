//! The random numbers of the core. They come from the generator of the current thread, which a test can seed.

/// Returns a number from 0 up to, but not including, 1.
pub(crate) fn fraction() -> f64 {
    fastrand::f64()
}

pub(crate) fn shuffle<T>(items: &mut [T]) {
    fastrand::shuffle(items);
}
