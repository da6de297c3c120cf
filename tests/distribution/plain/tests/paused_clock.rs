//! Timeouts run on real time, even if the caller has paused tokio's clock.

use std::time::{Duration, Instant};

use zkcoord::ErrorCode;

use crate::support::{Sandbox, TIMEOUT};

const SHORT: Duration = Duration::from_millis(200);

#[tokio::test(start_paused = true)]
async fn a_timeout_ignores_the_clock_of_the_callers_runtime() {
    let sandbox = Sandbox::new();
    let _held = sandbox.client().mutex("/lock").acquire().timeout(TIMEOUT).await.unwrap();
    let mutex = sandbox.client().mutex("/lock");

    // The paused clock falls behind.
    std::thread::sleep(SHORT);
    let started = Instant::now();
    assert_eq!(mutex.acquire().timeout(SHORT).await.unwrap_err().code(), ErrorCode::Timeout);
    assert!(started.elapsed() >= SHORT);

    // Now it is far ahead.
    tokio::time::sleep(Duration::from_secs(3600)).await;
    let outcome = mutex.acquire().timeout(SHORT).wait_for(TIMEOUT).expect("the timeout has passed");
    assert_eq!(outcome.unwrap_err().code(), ErrorCode::Timeout);
}
