//! The program around a Rust block of the documents, with the names that blocks use without showing them.
#![allow(dead_code, unused_imports, unused_variables)]

// A glob, so that a block may import `Duration` too.
use std::time::*;

static REPORTED: tokio::sync::Notify = tokio::sync::Notify::const_new();

async fn write_report(token: u64) -> zkcoord::Result<()> {
    println!("report {token}");
    REPORTED.notify_waiters();
    tokio::time::sleep(Duration::from_millis(50)).await;
    Ok(())
}

/// Completes during the next report.
async fn shutdown_signal() {
    REPORTED.notified().await;
}

// DEFINITIONS

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = zkcoord::Client::connect(std::env::var("ZKCOORD_HOSTS")?).await?;
    // STATEMENTS
    Ok(())
}
