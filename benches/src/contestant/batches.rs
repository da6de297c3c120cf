//! The limit for tasks that lock and release each for itself, through a library that has a thread of its own.
//!
//! The other limits know in advance which locks are wanted together. A library does not: it collects the calls that wait, sends them as
//! one multi and one multi-read, and wakes each task with its answer. This does only that, without deadlines, detection of loss and retries.

use std::sync::Arc;

use futures_util::future::OptionFuture;
use tokio::sync::{Semaphore, mpsc, oneshot};
use zookeeper_client as zk;

use super::limits::{BURST, EPHEMERAL, NAMED, created};
use crate::Result;
use crate::laps::Laps;

/// The number of batches under way. With one or two, and with larger or smaller ones, a thousand tasks are no faster.
const LANES: usize = 4;

/// A call of a task. The answer is the path of the node that was created, if any.
pub(super) type Call = (Write, oneshot::Sender<String>);

pub(super) enum Write {
    /// Creates a contender in this directory, and lists it.
    Acquire(Arc<str>),
    /// Deletes this node.
    Release(String),
}

/// Runs the lock cycles of one task.
pub(super) async fn cycles(
    calls: mpsc::UnboundedSender<Call>,
    directory: Arc<str>,
    mut laps: Laps,
) -> Result<Laps> {
    let call = async |write| {
        let (reply, answer) = oneshot::channel();
        calls.send((write, reply)).map_err(|_| "the connection's task has ended")?;
        answer.await.map_err(|_| "a request has failed")
    };
    while let Some(start) = laps.start() {
        let node = call(Write::Acquire(directory.clone())).await?;
        call(Write::Release(node)).await?;
        laps.end(start);
    }
    Ok(laps)
}

/// Sends the calls in batches, until no task is left.
pub(super) async fn serve(client: zk::Client, mut calls: mpsc::UnboundedReceiver<Call>) {
    let lanes = Arc::new(Semaphore::new(LANES));
    while let Ok(lane) = lanes.clone().acquire_owned().await {
        let mut batch = Vec::new();
        if calls.recv_many(&mut batch, BURST).await == 0 {
            return;
        }
        let client = client.clone();
        tokio::spawn(async move { (send(&client, batch).await, drop(lane)) });
    }
}

async fn send(client: &zk::Client, batch: Vec<Call>) -> Result<()> {
    let (mut writes, mut listings, mut lists) = (client.new_multi_writer(), client.new_multi_reader(), false);
    for (write, _) in &batch {
        match write {
            Write::Acquire(directory) => {
                writes.add_create(&[directory, "/", NAMED.0].concat(), NAMED.1, &EPHEMERAL)?;
                listings.add_get_children(directory)?;
                lists = true;
            }
            Write::Release(node) => writes.add_delete(node, None)?,
        }
    }
    // Both are sent by these calls, before they are awaited.
    let (written, listed) = (writes.commit(), lists.then(|| listings.commit()));
    let mut acquired = Vec::new();
    for ((_, reply), written) in batch.into_iter().zip(written.await?) {
        match created(written) {
            Some(node) => acquired.push((reply, node)),
            None => drop(reply.send(String::new())),
        }
    }
    OptionFuture::from(listed).await.transpose()?;
    acquired.into_iter().for_each(|(reply, node)| drop(reply.send(node)));
    Ok(())
}
