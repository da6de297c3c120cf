//! Deposits by the tasks of one thread. `../sharing.test.mjs` describes the output.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use tokio::task::JoinSet;
use zkcoord::{Client, Guard, Op, Result};

type Acquire = fn(&Client) -> Op<Guard>;

const LOCKS: [(&str, Acquire); 5] = [
    ("mutex", |client| client.mutex("/rust/mutex").acquire()),
    ("write", |client| client.rw_lock("/rust/write").write().acquire()),
    ("semaphore", |client| client.semaphore("/rust/semaphore", 1).acquire(1)),
    ("multi", |client| client.multi_mutex(["/rust/one", "/rust/two"]).acquire()),
    ("reentrant", |client| client.reentrant_mutex("/rust/reentrant").acquire()),
];

async fn deposit(acquire: Op<Guard>, balance: Arc<AtomicU32>) -> Result<()> {
    let guard = acquire.await?;
    let before = balance.load(SeqCst);
    tokio::time::sleep(Duration::from_millis(200)).await;
    balance.store(before + 1, SeqCst);
    guard.release().await
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let client = Client::connect(std::env::args().nth(1).unwrap_or_default()).await?;
    for (kind, acquire) in LOCKS {
        let balance = Arc::<AtomicU32>::default();
        let tasks: JoinSet<_> = (0..4).map(|_| deposit(acquire(&client), balance.clone())).collect();
        let deposits = tasks.join_all().await.into_iter().flatten().count();
        println!("tokio tasks,{kind},{deposits},{}", balance.load(SeqCst));
    }
    client.close().await
}
