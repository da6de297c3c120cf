//! The files of a ZooKeeper server, and the options that start it quickly.
//!
//! They are those that `make setup` unpacks, unless the environment names others: `ZOOKEEPER_HOME` is the folder of a release,
//! `ZOOKEEPER_CLASSPATH` is a class path, and
//! `ZOOKEEPER_PACKAGE` is the Java package of the server's classes, for jars that carry ZooKeeper under another name.
//! See `.ci/suites/matrix.sh`, which runs the suites against several versions.

use std::env;
use std::path::{Path, PathBuf};

use crate::Error;

/// The folder that `make setup` fills.
pub(crate) const BUILD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.build");

/// The Java package of ZooKeeper's own jars.
const PACKAGE: &str = "org.apache.zookeeper";

/// Options for a quick start. The servers run for seconds, so peak speed does not matter.
const FAST_START: [&str; 10] = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Xshare:auto",
    // Java verifies no classes. That saves a quarter of the start.
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Xmx512m",
    // A server that misses a round of an election would wait twice as long each time, up to a minute, before it votes again.
    "-Dzookeeper.fastleader.maxNotificationInterval=1000",
    "-Dzookeeper.jmx.log4j.disable=true",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
];

/// Returns the path of the Java program, or an error with the packages to install.
pub(crate) fn java() -> Result<PathBuf, Error> {
    let home = env::var_os("JAVA_HOME").map(|home| Path::new(&home).join("bin"));
    let path = env::var_os("PATH").unwrap_or_default();
    home.into_iter()
        .chain(env::split_paths(&path))
        .map(|folder| folder.join("java"))
        .find(|java| java.is_file())
        .ok_or_else(|| Error::new("java is not on the PATH; run `apt-get install default-jdk-headless`"))
}

/// Returns Java's arguments that run a server with the configuration file `config`.
pub(crate) fn arguments(config: &Path, quorum: bool, extra: &[String]) -> Result<Vec<String>, Error> {
    let main = if quorum { "quorum.QuorumPeerMain" } else { "ZooKeeperServerMain" };
    let mut arguments: Vec<String> = FAST_START.map(String::from).into();
    // A killed server keeps what it has written without fsync, because the machine stays up. But a follower that skips it often
    // acknowledges a proposal before its new leader, which then gives up after `initLimit` (ZOOKEEPER-4685).
    if !quorum {
        arguments.push("-Dzookeeper.forceSync=no".into());
    }
    // .ci/build.sh makes the archive.
    let archive = format!("{BUILD}/zookeeper.jsa");
    if given("ZOOKEEPER_CLASSPATH").is_none() && Path::new(&archive).exists() {
        arguments.push(format!("-XX:SharedArchiveFile={archive}"));
    }
    arguments.extend_from_slice(extra);
    arguments.extend(["-cp".into(), class_path()?]);
    arguments.extend([format!("{}.server.{main}", package()), config.display().to_string()]);
    Ok(arguments)
}

/// Returns the Java package of the server's classes.
pub(crate) fn package() -> String {
    given("ZOOKEEPER_PACKAGE").unwrap_or_else(|| PACKAGE.into())
}

/// Returns the class path of a server.
fn class_path() -> Result<String, Error> {
    if let Some(given) = given("ZOOKEEPER_CLASSPATH") {
        return Ok(given);
    }
    let home = given("ZOOKEEPER_HOME").unwrap_or_else(|| format!("{BUILD}/zookeeper"));
    match Path::new(&home).join("lib").canonicalize() {
        Ok(jars) => Ok(format!("{}/*", jars.display())),
        Err(error) => Err(Error::new(format!(
            "{home}/lib: {error}; run `make setup`, or set ZOOKEEPER_HOME to a release of ZooKeeper"
        ))),
    }
}

/// Returns the value of an environment variable that is set and not empty.
pub(crate) fn given(variable: &str) -> Option<String> {
    env::var(variable).ok().filter(|value| !value.is_empty())
}
