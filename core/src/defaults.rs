//! The defaults of numeric and boolean options. Bindings repeat them in signatures and documentation, and their tests compare
//! those with [`all`].

use std::time::Duration;

use crate::error::ArgumentValue;

macro_rules! defaults {
    ($($(#[$doc:meta])* $function:ident($option:ident): $type:ty = $value:expr;)*) => {
        $($(#[$doc])* pub(crate) const $option: $type = $value;)*

        /// Returns the function that takes each option, the option, and its default. A boolean is the text `true` or `false`.
        pub fn all() -> Vec<(&'static str, String, ArgumentValue)> {
            vec![$((stringify!($function), stringify!($option).to_lowercase(), $option.into()),)*]
        }
    };
}

defaults! {
    connect(SESSION_TIMEOUT): Duration = Duration::from_secs(10);
    connect(CONNECT_TIMEOUT): Duration = Duration::from_secs(10);
    /// Servers with default settings can handle 2,097,102 bytes (`ephemerals.rs`). The margin leaves room for a thousand
    /// uncounted nodes, which a paused server may create after the client has given them up (`late_creates.rs`).
    connect(MAX_EPHEMERAL_BYTES): usize = 2_000_000;
    connect(WAIT): bool = true;
    mutex(HANDOFF): u32 = 0;
    mutex(LINGER): Duration = Duration::ZERO;
    counter(EXACTLY_ONCE): bool = true;
    striped_counter(FLUSH_INTERVAL): Duration = Duration::from_millis(100);
    miss_guard(THRESHOLD): u32 = 3;
    miss_guard(WINDOW): Duration = Duration::from_secs(60);
    miss_guard(HOLD): Duration = Duration::from_secs(30);
    miss_guard(SHARE): bool = true;
    miss_guard(LOAD_TIMEOUT): Duration = Duration::from_secs(60);
}
