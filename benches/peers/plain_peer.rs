//! zkcoord without the patch of its transport as a contestant, for one thread and a mutex. tests/distribution/plain builds it.

use std::time::{Duration, Instant};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = zkcoord::Client::connect(std::env::args().nth(1).ok_or("no address")?).wait()?;
    println!("ready");
    for line in std::io::stdin().lines() {
        let line = line?;
        let ["run", "lock", "1", seconds, path] = line.split(' ').collect::<Vec<_>>()[..] else {
            return Err(format!("not a job: {line}").into());
        };
        let (mutex, time) = (client.mutex(path), Duration::try_from_secs_f64(seconds.parse()?)?);
        let (start, mut laps) = (Instant::now(), Vec::new());
        while laps.is_empty() || start.elapsed() < time {
            let lap = Instant::now();
            mutex.acquire().wait()?.release().wait()?;
            laps.push(lap.elapsed().as_micros());
        }
        let (ops, took) = (laps.len(), start.elapsed().as_secs_f64());
        laps.sort_unstable();
        println!("done {ops} {took} {} {} {ops} {ops}", laps[ops / 2], laps[ops * 99 / 100]);
    }
    Ok(())
}
