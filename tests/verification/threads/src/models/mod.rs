//! The models. Each runs many times, and its assertions must hold in every order of the threads.

mod hold;
mod lapse;
mod lease_keeper;
mod op;
mod retention;

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use crate::locks::held::HeldNode;
use crate::locks::held::hold::Hold;
use crate::session::Session;

macro_rules! named {
    ($($model:path,)*) => { &[$((stringify!($model), $model)),*] };
}

pub(crate) const ALL: &[(&str, fn())] = named![
    hold::a_node_is_released_or_lost_and_each_guard_hears_which,
    hold::a_loss_reaches_all_that_begin_to_listen,
    hold::the_nodes_of_one_guard_are_lost_together,
    hold::max_hold_spares_the_next_holder,
    lapse::a_look_a_listener_the_renewal_and_a_release_agree,
    lapse::a_listener_is_told_in_time_of_the_lapse_after_a_renewal,
    lease_keeper::a_loss_is_reported_when_the_lease_ends_although_the_worker_is_busy,
    lease_keeper::the_end_of_a_session_reaches_nodes_that_are_granted_meanwhile,
    op::an_outcome_is_taken_once_or_dropped,
    op::a_callback_is_called_once_and_after_the_recipe_is_dropped,
    op::callbacks_and_timers_that_share_tasks_each_run_once_and_on_time,
    op::a_canceller_reaches_all_its_operations,
    retention::a_closed_session_lasts_exactly_as_long_as_its_block,
];

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns when all other threads wait, because only then does the clock move.
fn settle() {
    thread::sleep(Duration::from_nanos(1));
}

/// Returns a session whose lease ends after 500 ms.
fn session() -> Arc<Session> {
    Session::unlinked(millis(800))
}

fn grant(session: &Arc<Session>) -> Arc<Hold> {
    HeldNode::begin(session, "/lock/node".into(), "holder".into(), 1)
}

/// Runs `work` on a new thread, with a clone of `value`.
fn beside<V: Clone + Send + 'static, T: Send + 'static>(
    value: &V,
    work: impl FnOnce(V) -> T + Send + 'static,
) -> thread::JoinHandle<T> {
    let value = value.clone();
    thread::spawn(move || work(value))
}

/// The events that callbacks have seen.
#[derive(Clone)]
struct Seen<T>(Arc<Mutex<Vec<T>>>);

impl<T: Send + 'static> Seen<T> {
    fn new() -> Seen<T> {
        Seen(Arc::default())
    }

    /// Returns a callback that notes what `look` makes of its argument.
    fn callback<E: 'static>(&self, look: impl FnOnce(E) -> T + Send + 'static) -> Box<dyn FnOnce(E) + Send> {
        let seen = self.0.clone();
        Box::new(move |event| {
            let found = look(event);
            seen.lock().push(found);
        })
    }

    fn take(&self) -> Vec<T> {
        std::mem::take(&mut self.0.lock())
    }
}
