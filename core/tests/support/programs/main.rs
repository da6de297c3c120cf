//! The programs that tests start as processes: `test-program NAME ARGUMENT...`. They are one example, because each example takes
//! time to link.

mod adder;
mod contender;
mod cron;
#[path = "../exclusion.rs"]
#[allow(clippy::unwrap_used, reason = "the test notices the end of the process")]
mod exclusion;
mod guest;
mod hanger;
mod leader;
mod leaver;
#[path = "../machine_clock.rs"]
mod machine_clock;
mod taker;

type Outcome = Result<(), Box<dyn std::error::Error>>;

fn main() -> Outcome {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let (name, arguments) = arguments.split_first().ok_or("usage: test-program NAME ARGUMENT...")?;
    match name.as_str() {
        "adder" => adder::main(arguments),
        "contender" => contender::main(arguments),
        "cron" => cron::main(arguments),
        "guest" => guest::main(arguments),
        "hanger" => hanger::main(arguments),
        "leader" => leader::main(arguments),
        "leaver" => leaver::main(arguments),
        "taker" => taker::main(arguments),
        _ => Err(format!("there is no program {name:?}").into()),
    }
}
