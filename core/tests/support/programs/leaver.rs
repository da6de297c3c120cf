//! A process that holds a lock and ends, for tests of what remains. Usage: `leaver HOSTS WAY`, where WAY is
//!
//! | way | at the end of `main` |
//! | --- | --- |
//! | `free` | everything has just been dropped |
//! | `hold` | the guard is still in use, and a striped counter has additions that are not written yet |
//! | `idle` | the lock was released, but [stays](zkcoord::Mutex::linger) with its client, which is still in use |
//! | `panic` | a panic ends the main thread |

use std::time::Duration;

use zkcoord::Client;

use crate::Outcome;

pub(crate) fn main(arguments: &[String]) -> Outcome {
    let [hosts, way] = arguments else { return Err("usage: leaver HOSTS WAY".into()) };
    let client = Client::builder(hosts).session_timeout(Duration::from_secs(60)).connect().wait()?;
    let guard = client.mutex("/lock").acquire().timeout(Duration::from_secs(10)).wait()?;
    match way.as_str() {
        "free" => drop((guard, client)),
        "hold" => {
            let bytes = client.striped_counter("/bytes").flush_interval(Duration::from_secs(3600));
            bytes.add(5)?;
            // As a static item, which Rust never drops.
            Box::leak(Box::new((guard, bytes)));
        }
        "idle" => {
            guard.release().wait()?;
            let mutex = client.mutex("/lock").linger(Duration::from_secs(3600));
            mutex.acquire().wait()?.release().wait()?;
            Box::leak(Box::new(client));
        }
        _ => panic!("the end of the process"),
    }
    Ok(())
}
