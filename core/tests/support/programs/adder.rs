//! A process that adds to a counter with zkcoord, for tests that need several processes. It follows the protocol of
//! tests/peers/README.md:
//!
//! | command | answer |
//! | --- | --- |
//! | `both PATH STRIPED` | `ok N`, after 1 was added to both counters: the value of the plain one |
//! | `close` | `ok`, when the client is closed |
//! | `log PATH THREADS FILE` | none: each thread adds 1 again and again, and appends a byte to `FILE` after each |
//! | `race PATH THREADS GOAL` | `ok N...`: how often each thread added 1 until its result was `GOAL` or more |

use std::fs::OpenOptions;
use std::io::{self, BufRead, Write};
use std::thread;

use zkcoord::{Client, Counter};

use crate::Outcome;

pub(crate) fn main(arguments: &[String]) -> Outcome {
    let hosts = arguments.first().ok_or("usage: adder HOSTS")?;
    let client = Client::connect(hosts).wait()?;
    println!("ok");
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        let words: Vec<_> = line.split(' ').collect();
        match words[..] {
            ["both", path, striped] => {
                let striped = client.striped_counter(striped);
                striped.add(1)?;
                striped.flush().wait()?;
                println!("ok {}", client.counter(path).add(1).wait()?);
            }
            ["close"] => {
                client.close().wait()?;
                println!("ok");
            }
            ["log", path, threads, file] => log(&client.counter(path), threads.parse()?, file)?,
            ["race", path, threads, goal] => {
                let counts = race(&client.counter(path), threads.parse()?, goal.parse()?);
                let counts: Vec<_> = counts.iter().map(usize::to_string).collect();
                println!("ok {}", counts.join(" "));
            }
            _ => return Err(line.into()),
        }
    }
    Ok(())
}

/// Adds until the process is killed.
fn log(counter: &Counter, threads: usize, file: &str) -> io::Result<()> {
    let run = || -> io::Result<()> {
        let mut file = OpenOptions::new().append(true).create(true).open(file)?;
        loop {
            counter.add(1).wait().expect("an add failed");
            file.write_all(b"+")?;
        }
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(run)).collect();
        threads.into_iter().try_for_each(|thread| thread.join().expect("a thread panicked"))
    })
}

fn race(counter: &Counter, threads: usize, goal: i64) -> Vec<usize> {
    let run = || 1 + (0..).take_while(|_| counter.add(1).wait().expect("an add failed") < goal).count();
    thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|_| scope.spawn(run)).collect();
        threads.into_iter().map(|thread| thread.join().expect("a thread panicked")).collect()
    })
}
