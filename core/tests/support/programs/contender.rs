//! A process that acquires a mutex with zkcoord, which [stays](zkcoord::Mutex::linger) with it in between, for tests that kill it. It
//! follows the protocol of tests/peers/README.md, with these commands:
//!
//! | command | answer |
//! | --- | --- |
//! | `session` | `ok ID`, the id of its session |
//! | `contend linger PATH ROUNDS FOLDER` | `ok` after it has acquired the lock, proved mutual exclusion and released the lock that many times |

use std::io::BufRead;
use std::path::Path;
use std::time::Duration;

use zkcoord::Client;

use crate::{Outcome, exclusion};

pub(crate) fn main(arguments: &[String]) -> Outcome {
    let hosts = arguments.first().ok_or("usage: contender HOSTS")?;
    let client = Client::connect(hosts).wait()?;
    let holder = format!("zkcoord-{}", std::process::id());
    println!("ok");
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["session"] => println!("ok {}", client.session_id()?),
            ["contend", "linger", path, rounds, folder] => {
                let mutex =
                    client.mutex(path).scheme(zkcoord::Scheme::Curator).linger(Duration::from_secs(3600));
                for _ in 0..rounds.parse()? {
                    let guard = mutex.acquire().timeout(Duration::from_secs(20)).wait()?;
                    let name = guard.node().rsplit('/').next().unwrap_or_default();
                    exclusion::hold_exclusively(Path::new(folder), &holder, name);
                    guard.release().wait()?;
                }
                println!("ok");
            }
            _ => return Err(line.into()),
        }
    }
    Ok(())
}
