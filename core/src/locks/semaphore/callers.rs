//! What the calls of one client share at one semaphore.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedSender;

use super::count::Layout;
use super::dispatcher::{Dispatcher, Message};
use super::tries::Tries;
use crate::context::{Context, PerClient};
use crate::path::ZnodePath;
use crate::session::Session;
use crate::util::weak_map::WeakMap;

/// The calls of one client, by the path of the semaphore and its number of permits.
#[derive(Debug, Default)]
struct AllCallers(WeakMap<(ZnodePath, usize), Callers>);

impl PerClient for AllCallers {
    fn for_client(_: &Context) -> AllCallers {
        AllCallers::default()
    }
}

/// The calls of one client on one semaphore. Dropping it ends their dispatcher.
pub(super) struct Callers {
    context: Weak<Context>,
    pub(super) layout: Arc<Layout>,
    pub(super) tries: Arc<Tries>,
    /// The id of the latest session, and the inbox of its dispatcher.
    dispatcher: Mutex<Option<(i64, UnboundedSender<Message>)>>,
}

impl Callers {
    pub(super) fn of(context: &Arc<Context>, path: ZnodePath, total: usize) -> Arc<Callers> {
        context.shared::<AllCallers>().0.get((path, total), |(path, _)| Callers {
            context: Arc::downgrade(context),
            layout: Arc::new(Layout::new(path.clone(), total)),
            tries: Arc::default(),
            dispatcher: Mutex::default(),
        })
    }

    /// Sends a message to the dispatcher of a session, and starts it if necessary. Drops the message if the session is gone.
    pub(super) fn post(&self, session: &Arc<Session>, message: Message) {
        let Some(context) = self.context.upgrade().filter(|_| !session.is_gone()) else { return };
        let mut dispatcher = self.dispatcher.lock();
        dispatcher.take_if(|(id, inbox)| *id != session.id() || inbox.is_closed());
        let start = || Dispatcher::start(&context, session.clone(), self.layout.clone(), self.tries.clone());
        drop(dispatcher.get_or_insert_with(|| (session.id(), start())).1.send(message));
    }
}
