//! Tells which running functions a call comes from, so that it never waits for them.

use std::cell::RefCell;

use crate::locks::thread_owner;

thread_local! {
    /// The owners of the functions that this thread is inside of.
    static ENTERED: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

/// Returns the owners of all functions that the caller is a part of.
pub(crate) fn current_owners() -> Vec<u64> {
    // An exit handler may run after the thread's storage is destroyed.
    let mut owners = ENTERED.try_with(|owners| owners.borrow().clone()).unwrap_or_default();
    owners.push(thread_owner());
    owners
}

/// Runs `body` as a part of the functions that were [started](crate::Work::start) with these owners. A close, a run loop or a job that
/// `body` creates does not wait for those functions. There is no need for this under `run`, or if a function's owner is its thread.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client, owner: u64) -> zkcoord::Result<()> {
/// zkcoord::within([owner], || client.close()).await
/// # }
/// ```
pub fn within<T>(owners: impl IntoIterator<Item = u64>, body: impl FnOnce() -> T) -> T {
    struct Exit(usize);
    impl Drop for Exit {
        fn drop(&mut self) {
            ENTERED.with_borrow_mut(|entered| entered.truncate(self.0));
        }
    }
    let _exit = Exit(ENTERED.with_borrow(Vec::len));
    ENTERED.with_borrow_mut(|entered| entered.extend(owners));
    body()
}
