//! Locks and atomics at which other threads may run. The condition variable has timeouts, which that of shuttle lacks.

pub use std::sync::*;

use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};
use std::task::Wake;
use std::time::Duration;

pub use shuttle::sync::mpsc;

use crate::clock;
use crate::schedule::switch;
use crate::thread::Parker;

/// Declares a wrapper around a real type that lets other threads run before each of its methods. The method itself is one step.
#[macro_export]
macro_rules! switching {
    ($(#[$note:meta])* $name:ident $(<$content:ident>)?, $real:ty) => {
        #[derive(Debug)]
        $(#[$note])*
        pub struct $name$(<$content>)?($real);

        impl$(<$content>)? std::ops::Deref for $name$(<$content>)? {
            type Target = $real;

            fn deref(&self) -> &$real {
                $crate::schedule::switch();
                &self.0
            }
        }
    };
}

switching!(#[derive(Clone)] OnceLock<T>, std::sync::OnceLock<T>);

impl<T> OnceLock<T> {
    pub const fn new() -> OnceLock<T> {
        OnceLock(std::sync::OnceLock::new())
    }
}

impl<T> From<T> for OnceLock<T> {
    fn from(value: T) -> OnceLock<T> {
        OnceLock(value.into())
    }
}

impl<T> Default for OnceLock<T> {
    fn default() -> OnceLock<T> {
        OnceLock::new()
    }
}

/// All orderings count as `SeqCst`.
pub mod atomic {
    pub use std::sync::atomic::*;

    use crate::schedule::switch;

    /// Lets other threads run afterwards too, because what follows may be a step that shuttle does not see.
    fn step<T>(operation: impl FnOnce() -> T) -> T {
        switch();
        let result = operation();
        switch();
        result
    }

    macro_rules! atomic {
        ($name:ident, $type:ty, $($change:ident),*) => {
            #[derive(Debug, Default)]
            pub struct $name(std::sync::atomic::$name);

            impl $name {
                pub const fn new(value: $type) -> $name {
                    $name(std::sync::atomic::$name::new(value))
                }

                pub fn load(&self, order: Ordering) -> $type {
                    step(|| self.0.load(order))
                }

                pub fn store(&self, value: $type, order: Ordering) {
                    step(|| self.0.store(value, order))
                }

                $(pub fn $change(&self, value: $type, order: Ordering) -> $type {
                    step(|| self.0.$change(value, order))
                })*
            }

            impl std::ops::Deref for $name {
                type Target = std::sync::atomic::$name;

                fn deref(&self) -> &Self::Target {
                    step(|| &self.0)
                }
            }
        };
    }

    atomic!(AtomicBool, bool, swap);
    atomic!(AtomicUsize, usize, swap, fetch_add, fetch_sub);
    atomic!(AtomicU64, u64, swap, fetch_add, fetch_sub, fetch_min, fetch_max);
}

#[derive(Debug, Default)]
pub struct Mutex<T>(shuttle::sync::Mutex<T>);

pub struct MutexGuard<'a, T>(&'a Mutex<T>, shuttle::sync::MutexGuard<'a, T>);

impl<T> Mutex<T> {
    pub fn lock(&self) -> LockResult<MutexGuard<'_, T>> {
        Ok(MutexGuard(self, self.0.lock().unwrap_or_else(PoisonError::into_inner)))
    }
}

impl<T> Deref for MutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.1
    }
}

impl<T> DerefMut for MutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.1
    }
}

#[derive(Debug, Default)]
pub struct Condvar(std::sync::Mutex<VecDeque<Arc<Parker>>>);

impl Condvar {
    pub fn notify_one(&self) {
        switch();
        self.0.lock().unwrap().pop_front().into_iter().for_each(Wake::wake);
    }

    pub fn notify_all(&self) {
        switch();
        self.0.lock().unwrap().drain(..).for_each(Wake::wake);
    }

    pub fn wait_while<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        condition: impl FnMut(&mut T) -> bool,
    ) -> LockResult<MutexGuard<'a, T>> {
        Ok(self.wait(guard, None, condition))
    }

    pub fn wait_timeout_while<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        time: Duration,
        condition: impl FnMut(&mut T) -> bool,
    ) -> LockResult<(MutexGuard<'a, T>, ())> {
        Ok((self.wait(guard, Some(clock::now() + time), condition), ()))
    }

    fn wait<'a, T>(
        &self,
        mut guard: MutexGuard<'a, T>,
        until: Option<Duration>,
        mut condition: impl FnMut(&mut T) -> bool,
    ) -> MutexGuard<'a, T> {
        while condition(&mut guard) && until.is_none_or(|until| clock::now() < until) {
            let (mutex, parker) = (guard.0, Arc::new(Parker::default()));
            self.0.lock().unwrap().push_back(parker.clone());
            drop(guard);
            parker.park(until);
            self.0.lock().unwrap().retain(|other| !Arc::ptr_eq(other, &parker));
            guard = mutex.lock().unwrap_or_else(PoisonError::into_inner);
        }
        guard
    }
}
