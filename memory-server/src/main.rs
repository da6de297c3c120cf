//! The in-memory server as a program, for languages that have no `MemoryServer`.

use std::error::Error;
use std::io::{self, Write};
use std::process::ExitCode;
use std::{env, thread};

use zkcoord_memory_server::MemoryServer;

const USAGE: &str = "\
usage: zkcoord-memory-server [--port PORT] [--control]

Runs an in-memory stand-in for ZooKeeper on 127.0.0.1, for development and tests.
Prints its address once it is ready.

  --port PORT  the port to listen on, or 0 for a free one; default: 2181
  --control    read commands from standard input, and exit when it closes:
               expire SESSION_ID, pause, resume, stop, start.
               Each is answered with a line: ok, or error: REASON";
const EX_USAGE: u8 = 64;
const EX_UNAVAILABLE: u8 = 69;

fn main() -> ExitCode {
    let (mut port, mut is_controlled) = (2181, false);
    let mut arguments = env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned());
    while let Some(argument) = arguments.next() {
        match &*argument {
            "--port" => match arguments.next().and_then(|number| number.parse().ok()) {
                Some(number) => port = number,
                None => return fail(EX_USAGE, "--port needs a number from 0 to 65535"),
            },
            "--control" => is_controlled = true,
            "--help" | "-h" => return exit_code(writeln!(io::stdout(), "{USAGE}")),
            _ => return fail(EX_USAGE, &format!("unknown argument {argument:?}; see --help")),
        }
    }
    exit_code(serve(port, is_controlled))
}

fn serve(port: u16, is_controlled: bool) -> io::Result<()> {
    let server = MemoryServer::builder().port(port).start()?;
    say("for development and tests only; all data is lost on exit");
    writeln!(io::stdout(), "{}", server.hosts())?;
    if !is_controlled {
        loop {
            thread::park();
        }
    }
    io::stdin().lines().try_for_each(|line| match execute(&server, &line?) {
        Ok(()) => writeln!(io::stdout(), "ok"),
        Err(error) => writeln!(io::stdout(), "error: {error}"),
    })
}

fn execute(server: &MemoryServer, line: &str) -> Result<(), Box<dyn Error>> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["expire", id] => {
            let parsed = id.strip_prefix("0x").map_or_else(|| id.parse(), |hex| i64::from_str_radix(hex, 16));
            server.expire(parsed.map_err(|_| format!("{id:?} is not a session id"))?)?;
        }
        ["pause"] => server.pause()?,
        ["resume"] => server.resume()?,
        ["stop"] => server.stop()?,
        ["start"] => server.start()?,
        _ => return Err(format!("unknown command {line:?}; see --help").into()),
    }
    Ok(())
}

fn exit_code(result: io::Result<()>) -> ExitCode {
    result.map_or_else(|error| fail(EX_UNAVAILABLE, &error.to_string()), |()| ExitCode::SUCCESS)
}

fn fail(code: u8, message: &str) -> ExitCode {
    say(message);
    ExitCode::from(code)
}

fn say(message: &str) {
    drop(writeln!(io::stderr(), "zkcoord-memory-server: {message}"));
}
