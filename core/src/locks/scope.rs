//! Allocates ids, and tracks the *scopes* that the current thread is in. A scope is one call of a user's function, such as the one passed
//! to `run`, or one block.
//!
//! If such a function closes the client, the close does not wait for that function. Scopes and owners take their ids from the same
//! numbers, so a thread's id can stand for a function that has the thread to itself.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::util::few::Few;

thread_local! {
    /// The scope ids of the user functions that this thread is currently executing, outermost first.
    static ENTERED: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

/// Returns the number of the calling thread as an owner. No other thread of the process ever gets the same number, not even
/// after this one has ended. Numbers below 2^63, which callers choose, never equal a thread's.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// // Fails with `WOULD_DEADLOCK`, instead of waiting forever, if this thread holds the lock already.
/// let mutex = client.mutex("/locks/report").owned_by(zkcoord::thread_owner());
/// let guard = mutex.acquire().wait()?;
/// # Ok(()) }
/// ```
pub fn thread_owner() -> u64 {
    thread_local! {
        static OWN: u64 = unique_owner();
    }
    OWN.with(|own| *own)
}

/// Returns the number of a new owner, which equals no thread's and no number below 2^63.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// // Not even its own thread can acquire this lock again.
/// let guard = client.reentrant_mutex("/locks/report").owned_by(zkcoord::unique_owner()).acquire().await?;
/// # Ok(()) }
/// ```
pub fn unique_owner() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1 << 63);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Returns the scope ids of the user functions that enclose this call, followed by the current thread's own id.
pub(crate) fn current_scopes() -> Few<u64> {
    // Use `try_with`, because an exit handler may run after the thread-local storage is destroyed.
    let mut scopes = ENTERED.try_with(|scopes| Few::from(&scopes.borrow()[..])).unwrap_or_default();
    scopes.push(thread_owner());
    scopes
}

/// Returns the id of the innermost user function that encloses this call.
pub(crate) fn innermost_scope() -> Option<u64> {
    ENTERED.try_with(|scopes| scopes.borrow().last().copied()).ok().flatten()
}

/// Runs `body` as a part of the functions that were [started](crate::Work::start) with these `scopes`. A close, a run loop or a job that
/// `body` creates does not wait for those functions. There is no need for this under `run`, or if the scope is the calling thread.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client, scope: u64) -> zkcoord::Result<()> {
/// zkcoord::within([scope], || client.close()).await
/// # }
/// ```
pub fn within<T>(scopes: impl IntoIterator<Item = u64>, body: impl FnOnce() -> T) -> T {
    struct Exit(usize);
    impl Drop for Exit {
        fn drop(&mut self) {
            ENTERED.with(|entered| entered.borrow_mut().truncate(self.0));
        }
    }
    // As in `current_scopes`, the thread-local storage may be gone.
    let _exit = ENTERED.try_with(|entered| {
        let mut entered = entered.borrow_mut();
        let exit = Exit(entered.len());
        entered.extend(scopes);
        exit
    });
    body()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_thread_has_its_own_number() {
        let own = thread_owner();
        assert_eq!(own, thread_owner());
        assert_ne!(own, std::thread::spawn(thread_owner).join().unwrap());
    }
}
