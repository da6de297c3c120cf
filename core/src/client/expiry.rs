//! Lets a test server wait until the clients of this process know that it has expired their session.

use std::time::Duration;

use super::shutdown::CLIENTS;
use crate::op::Op;
use crate::session::State;

/// How long to wait for the new session. A client reconnects within a second, unless the test has cut it off.
const NEW_SESSION_TIMEOUT: Duration = Duration::from_secs(3);

/// Finds the client of a session that is about to expire. Returns a function that blocks until that client has a new session.
pub fn before_expiry(session_id: i64) -> Option<Box<dyn FnOnce() + Send>> {
    let (supervisor, generation) = CLIENTS.load_full()?.iter().find_map(|client| {
        let supervisor = client.context()?.supervisor().clone();
        let generation = supervisor.generation();
        (supervisor.session_now()?.id() == session_id).then_some((supervisor, generation))
    })?;
    let mut replaced = Op::new(&supervisor.runtime().clone(), move |_| async move {
        let is_replaced = |state: &State| match state {
            State::Connected => supervisor.generation() > generation,
            _ => *state == State::Closed,
        };
        drop(supervisor.states().wait_for(is_replaced).await);
        Ok(())
    });
    Some(Box::new(move || drop(replaced.wait_anywhere(NEW_SESSION_TIMEOUT))))
}
