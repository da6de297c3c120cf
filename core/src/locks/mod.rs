//! Locks.
//!
//! | file or folder | contents |
//! | --- | --- |
//! | `mutex.rs`, `reentrant_mutex.rs`, `rw_lock.rs`, `semaphore/`, `multi_mutex/` | the public lock types |
//! | `owned_attempt.rs` | acquiring a lock for an owner that may already hold it |
//! | `handoff/` | handing a mutex over within the process |
//! | `owner/` | the holds of each owner, and what it may acquire beside them |
//! | `scope.rs` | ids for owners and scopes, and the scopes that the calling code runs in |
//! | `queue/` | the queue in a lock's directory |
//! | `acquire.rs` | the part of acquiring that all locks share: the deadline, a single try or a wait, the cleanup |
//! | `wait_reason.rs` | the cause of a timeout |
//! | `standing.rs` | what a waiting attempt reports of the contenders ahead |
//! | `succession.rs` | passing a mutex or a write lock from one attempt of a client to the next, through the server |
//! | `labels.rs` | the identity of a lock |
//! | `guard/` | the public guard of a held lock |
//! | `held/` | a held node, and the holds that guards have on it |
//! | `why/`, `recorded.rs` | the origins of holds and waits, and a holder's answer to `zkcoord why` |

pub(crate) mod acquire;
pub(crate) mod guard;
pub(crate) mod handoff;
pub(crate) mod held;
pub(crate) mod labels;
pub(crate) mod multi_mutex;
pub(crate) mod mutex;
pub(crate) mod owned_attempt;
pub(crate) mod owner;
pub(crate) mod queue;
mod recorded;
pub(crate) mod reentrant_mutex;
pub(crate) mod rw_lock;
mod scope;
pub(crate) mod semaphore;
mod standing;
pub(crate) mod succession;
pub(crate) mod wait_reason;
pub(crate) mod why;

pub use guard::{Guard, LossHandler};
pub use multi_mutex::MultiMutex;
pub use mutex::Mutex;
pub use queue::inspect::{Contender, Queue};
pub use queue::node_name::{Library, Scheme};
pub use reentrant_mutex::ReentrantMutex;
pub use rw_lock::RwLock;
pub(crate) use scope::current_scopes;
pub use scope::{thread_owner, unique_owner, within};
pub use semaphore::Semaphore;
