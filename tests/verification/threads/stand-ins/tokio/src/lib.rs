//! tokio with a runtime and timers for the threads of shuttle. Its channels are the real ones, and each of their calls is one step.

pub mod runtime;
pub mod task;
pub mod time;

pub use task::spawn;
#[doc(hidden)]
pub use tokio::select as real_select;
pub use tokio::{io, net, pin};

pub mod sync {
    pub use tokio::sync::*;

    stand_in_std::switching!(
        #[derive(Default)]
        Notify,
        tokio::sync::Notify
    );

    impl Notify {
        pub fn new() -> Notify {
            Notify::default()
        }
    }

    pub mod watch {
        pub use tokio::sync::watch::*;

        stand_in_std::switching!(Sender<T>, tokio::sync::watch::Sender<T>);

        impl<T> Sender<T> {
            pub fn new(first: T) -> Sender<T> {
                Sender(tokio::sync::watch::Sender::new(first))
            }
        }

        impl<T: Default> Default for Sender<T> {
            fn default() -> Sender<T> {
                Sender::new(T::default())
            }
        }
    }
}

/// Polls the branches in their order, because no seed repeats the choice that tokio would make.
#[macro_export]
macro_rules! select {
    (biased; $($branches:tt)*) => { $crate::real_select! { biased; $($branches)* } };
    ($($branches:tt)*) => { $crate::real_select! { biased; $($branches)* } };
}
