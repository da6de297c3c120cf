//! Each of 32 tasks holds a lock of its own while the client is closed. Each must be told to stop, must still be able to store its
//! checkpoint, and must leave its lock free.

use std::time::{Duration, SystemTime};

use zkcoord::{Client, Result};

const TASKS: usize = 32;

async fn work(client: Client, path: String, started: tokio::sync::oneshot::Sender<()>) -> Result<()> {
    let guard = client.mutex(format!("{path}/lock")).acquire().await?;
    started.send(()).unwrap();
    while guard.is_held() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    client.value(format!("{path}/checkpoint")).set("stored").await?;
    guard.release().await
}

async fn run() -> Result<()> {
    let hosts = std::env::var("ZKCOORD_HOSTS").unwrap();
    let root = format!("/tasks-stop-at-a-close/{}", SystemTime::UNIX_EPOCH.elapsed().unwrap().as_nanos());
    let client = Client::builder(&hosts).grace_period(Duration::from_secs(15)).connect().await?;
    let mut tasks = Vec::new();
    for number in 0..TASKS {
        let (started, has_started) = tokio::sync::oneshot::channel();
        tasks.push(tokio::spawn(work(client.clone(), format!("{root}/{number}"), started)));
        has_started.await.unwrap();
    }
    client.close().await?;

    let observer = Client::connect(&hosts).await?;
    for (number, task) in tasks.into_iter().enumerate() {
        task.await.unwrap()?;
        assert!(observer.value(format!("{root}/{number}/checkpoint")).get().await?.is_some());
        assert!(observer.mutex(format!("{root}/{number}/lock")).try_acquire().await?.is_some());
    }
    observer.close().await
}

fn main() -> Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(run())
}
