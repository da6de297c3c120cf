//! Runs a function at the very end of a process.
//!
//! The function runs after the handlers of `atexit` and after the destructors of static objects in C++, which may still use
//! locks. A handler of `atexit` that is registered late, by the first connection, would run before most of them.

use std::panic::catch_unwind;
use std::sync::OnceLock;

static FUNCTION: OnceLock<fn()> = OnceLock::new();

/// Has `function` run when `main` returns or `exit` is called. It does not run if the process is killed, aborts or calls
/// `_exit`. Only the first function that is passed counts.
///
/// # Examples
/// ```
/// zkcoord_platform::at_exit(|| eprintln!("the end"));
/// ```
pub fn at_exit(function: fn()) {
    FUNCTION.get_or_init(|| {
        #[cfg(not(target_os = "linux"))]
        // SAFETY: the function is passed by the rules of C. If there is no room for it, it does not run.
        unsafe {
            atexit(run);
        }
        function
    });
}

extern "C" fn run() {
    if let Some(function) = FUNCTION.get() {
        // Nobody is left to whom a panic could be reported.
        let _panicked = catch_unwind(function);
    }
}

/// The loader calls the functions in this section last, those of a library after those of the programs that use it.
// SAFETY: the section consists of pointers to functions of this type (System V ABI, "Initialization and Termination").
#[cfg(target_os = "linux")]
#[used]
#[unsafe(link_section = ".fini_array")]
static AT_END: extern "C" fn() = run;

#[cfg(not(target_os = "linux"))]
unsafe extern "C" {
    fn atexit(function: extern "C" fn()) -> std::ffi::c_int;
}
