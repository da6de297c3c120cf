//! Tracks how long a client has been disconnected and why. The cause is logged, and added to the errors of the client's calls.

use std::future::pending;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use super::connect::{Connector, Diagnosis};
use crate::runtime::Runtime;
use crate::util::time::{Instant, timeout_at};

/// How long an outage lasts before its cause is diagnosed and logged. Most elections and restarts are over sooner, and need no
/// warning.
const FIRST_DIAGNOSIS_DELAY: Duration = Duration::from_secs(2);

/// The pause between two diagnoses doubles up to this.
const MAX_PAUSE: Duration = Duration::from_secs(16);

pub(super) struct Outage {
    /// The client's runtime handle, which adds the cause of the outage to the errors of its operations.
    pub(super) runtime: Runtime,
    /// The start of the outage. `None` while there is a connection, and when the client is closed.
    since: watch::Sender<Option<Instant>>,
}

impl Outage {
    pub(super) fn new(runtime: &Runtime) -> Outage {
        Outage { runtime: runtime.for_client(), since: watch::Sender::new(None) }
    }

    pub(super) fn set(&self, is_disconnected: bool) {
        if self.since().is_some() != is_disconnected {
            self.runtime.set_outage(is_disconnected.then(String::new));
            self.since.send_replace(is_disconnected.then(Instant::now));
        }
    }

    pub(super) fn since(&self) -> Option<Instant> {
        *self.since.borrow()
    }

    /// Waits until there has been no connection for `time`.
    pub(super) async fn wait_until_lasted(&self, time: Duration) {
        let mut changes = self.since.subscribe();
        loop {
            let since = changes.wait_for(Option::is_some).await.ok().and_then(|since| *since);
            let Some(since) = since else { return pending().await };
            if timeout_at(since + time, changes.changed()).await.is_err() {
                return;
            }
        }
    }

    /// Runs `connecting`. If that takes long, finds out why, and logs `warning` whenever the reason changes.
    pub(super) async fn explain<T>(
        &self,
        connector: &Connector,
        warning: &str,
        connecting: impl Future<Output = T>,
    ) -> T {
        let explaining = Box::pin(async {
            let mut pause = FIRST_DIAGNOSIS_DELAY.min(connector.options.connect_timeout);
            loop {
                sleep(pause).await;
                let why = Diagnosis::new(connector).diagnose_once(pause).await;
                if self.runtime.outage().as_ref() != Some(&why) {
                    tracing::warn!(why, "{warning}; trying again");
                    self.runtime.set_outage(Some(why));
                }
                pause = (2 * pause).clamp(FIRST_DIAGNOSIS_DELAY, MAX_PAUSE);
            }
        });
        tokio::select! {
            biased;
            output = connecting => output,
            never = explaining => never,
        }
    }
}

impl std::fmt::Debug for Outage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Outage").field("since", &self.since()).finish_non_exhaustive()
    }
}
