//! Ends one run of a job in Rust. ../endings.test.mjs describes the arguments.

use std::error::Error;
use std::time::Duration;

use tokio::sync::Notify;
use zkcoord::{Client, Guard};

const TIMEOUT: Duration = Duration::from_secs(60);

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<_> = std::env::args().collect();
    let [_, hosts, path, method, end] = &arguments[..] else { return Err("needs four arguments".into()) };
    let client = Client::builder(hosts.as_str()).connect().wait()?;
    let job = &client.once(path.as_str()).every(Duration::from_secs(86_400)).attempts(1);
    let called = &Notify::new();
    let work = |guard: Guard| async move {
        println!("called");
        match end.as_str() {
            "close" | "cancel" => called.notify_one(),
            _ => job.leave(),
        }
        match end.as_str() {
            "success" => Ok(()),
            "error" => Err(Box::<dyn Error>::from("failure")),
            _ => Ok(guard.lost().await.and_then(|_| guard.check())?),
        }
    };
    let call = async {
        match method.as_str() {
            "serve" => job.serve(work, drop).await,
            "run" => job.run(work, TIMEOUT).await.map(drop),
            _ => {
                let Ok(run) = job.begin().timeout(TIMEOUT).await? else {
                    return Err("no turn".into());
                };
                println!("called");
                Ok(run.withdraw().await?)
            }
        }
    };
    let stop = async {
        called.notified().await;
        if end == "close" { client.close().await } else { Ok(()) }
    };
    let ended = tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
        tokio::select! {
            ended = call => ended,
            stopped = stop => Ok(stopped?),
        }
    });
    client.close().wait()?;
    ended
}
