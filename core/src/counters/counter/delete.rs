//! Deletes a counter.
//!
//! 1. Read the node behind a fence, and the names of its children. If the node is missing, the counter is deleted.
//! 2. Set the default, once, as every other change: see `ledger/writer.rs`. This is the moment at which the counter is deleted,
//!    because a node with the default is equivalent to a missing one. From then on, this client has a record below the node.
//! 3. Go to 1. If the value is no longer the default, the counter is in use again. If the node has children other than the
//!    records of the clients that count, it is also a directory. In both cases it stays.
//! 4. One `multi` deletes all records and the node, on condition that the node has not changed. If it is refused, or if the reply
//!    is lost, go to 1. If it arrives late, it deletes nothing, because it names a record that is gone, and no record's name is
//!    used again.

use std::sync::Arc;

use futures_util::future::join;

use super::change::{Change, CounterReply, Update};
use super::{Counter, CounterFormat};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::ledger::{Ledger, is_record};
use crate::op::{Deadline, Op, Retry};
use crate::path::ZnodePath;
use crate::session::{Connection, Entry, Fault, Refusal, Write};

/// A counter that is being deleted.
struct Deletion {
    context: Arc<Context>,
    ledger: Arc<Ledger<CounterFormat>>,
    path: ZnodePath,
    format: CounterFormat,
    /// Sets the default.
    reset: Change,
}

impl Counter {
    /// Deletes the counter: its value is the [default](Counter::default) again, as if it had never been used, and its node is
    /// removed. The next change creates it again. Nothing happens if it does not exist.
    ///
    /// Like every change, a deletion is applied exactly once: changes that are made after it are never lost. The node stays, with
    /// the default, if another client changes the counter at the same moment, or if it has other children than those of
    /// the clients that count. To set the counter back without removing the node, use [`set`](Counter::set).
    ///
    /// If the server's reply to a change by another client is lost at the moment of the deletion, that change fails with
    /// `INDETERMINATE`.
    ///
    /// # Errors
    /// Those of [`add`](Counter::add). After `INDETERMINATE` the counter may or may not be deleted. After `NOT_AUTHORIZED` it may
    /// have the default, in a node that this client may not delete.
    ///
    /// # Cancel safety
    /// Not safe: a cancelled deletion may or may not be applied, and may leave a node with the default.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let attempts = client.counter("/attempts/ada");
    /// attempts.increment().await?;
    /// attempts.delete().await?; // Ada has logged in
    /// assert_eq!(attempts.get().await?, 0);
    /// # Ok(()) }
    /// ```
    pub fn delete(&self) -> Op<()> {
        Op::attempt(|| {
            let (context, ledger) = self.parts()?;
            let deletion = Deletion {
                context: context.clone(),
                ledger: ledger.clone(),
                path: self.checked()?.1.clone(),
                format: self.format,
                reset: Change { update: Update::Set(self.bounds.default), bounds: self.bounds },
            };
            Ok(Op::new(&context.runtime().clone(), move |deadline| deletion.run(deadline)))
        })
    }
}

impl Deletion {
    async fn run(self, deadline: Deadline) -> Result<()> {
        if deadline.answer(self.read(deadline.retry())).await?.is_none() {
            return Ok(());
        }
        self.reset(deadline).await?;
        let removed =
            deadline.once_within(self.context.options().session_timeout).run(self.remove(deadline)).await;
        removed.unwrap_or_else(|| Err(self.unfinished("the timeout passed")))
    }

    /// Does step 2.
    async fn reset(&self, deadline: Deadline) -> Result<()> {
        let reset = self.ledger.request(&self.context, deadline, self.reset, CounterReply::Done)?;
        reset.await.unwrap_or_else(|_| Err(Error::internal("a change was dropped unanswered")))
    }

    /// Does steps 3 and 4.
    async fn remove(&self, deadline: Deadline) -> Result<()> {
        loop {
            let Some((link, node, children)) = self.read(deadline.retry()).await? else { return Ok(()) };
            let is_default =
                self.format.decode(self.path.as_str(), &node.data)? == Some(self.reset.bounds.default);
            if !is_default || !children.iter().all(|name| is_record(name)) {
                return Ok(());
            }
            if node.version == -1 {
                // A write that is conditional on version -1 would be unconditional. The next version is 0.
                self.reset(deadline).await?;
                continue;
            }
            let records: Vec<_> = children.iter().map(|name| self.path.child(name)).collect();
            let records = records.iter().map(|path| Write::Delete { path, version: None });
            let node = Write::Delete { path: self.path.as_str(), version: Some(node.version) };
            match link.multi(&records.chain([node]).collect::<Vec<_>>()).await.map_err(|fault| fault.fault) {
                Ok(_) => return Ok(()),
                Err(
                    Fault::Refused(Refusal::NoNode | Refusal::BadVersion | Refusal::NotEmpty) | Fault::Gone,
                ) => {}
                Err(Fault::Unknown) if deadline.is_once() => {
                    return Err(self.unfinished("the connection was lost"));
                }
                // The next read waits for the next connection.
                Err(Fault::Unknown) => {}
                Err(fault) => {
                    return Err(fault.into_error(&format!("deleting counter {}", self.path.as_str())));
                }
            }
        }
    }

    /// Does step 1. Returns `None` if the node is missing.
    async fn read(&self, retry: Retry) -> Result<Option<(Arc<Connection>, Entry, Vec<String>)>> {
        let path = self.path.as_str();
        loop {
            let session = self.context.session(retry).await?;
            let Ok(link) = session.link().await else { continue };
            match join(link.get_fenced(path), link.children(path)).await {
                (Ok(node), Ok(children)) => return Ok(Some((link, node, children))),
                (Err(Fault::Refused(Refusal::NoNode)), _) => return Ok(None),
                (Err(Fault::Unknown), _) | (_, Err(Fault::Unknown)) => {
                    if retry.is_never() {
                        let message = "the connection was lost before the server answered";
                        return Err(Error::new(ErrorCode::ConnectionLost, message));
                    }
                    session.wait_reconnect(&link).await;
                }
                // The node was created or deleted between the two.
                (_, Err(Fault::Refused(Refusal::NoNode))) | (Err(Fault::Gone), _) | (_, Err(Fault::Gone)) => {
                }
                (Err(fault), _) | (_, Err(fault)) => {
                    return Err(fault.into_error(&format!("reading counter {path}")));
                }
            }
        }
    }

    fn unfinished(&self, why: &str) -> Error {
        let path = self.path.as_str();
        let message =
            format!("counter {path}: {why} after it was set to its default; its node may still exist");
        Error::new(ErrorCode::Indeterminate, message)
    }
}
