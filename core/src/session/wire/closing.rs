//! Passes the request to close a session to the task of its connection, and the server's confirmation back.

use tokio::sync::Notify;

#[derive(Debug, Default)]
pub(super) struct Closing {
    pub(super) requested: Notify,
    pub(super) confirmed: Notify,
}
