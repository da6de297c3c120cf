//! The users of servers with SASL, and their KDC. README.md lists the users and the files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::keeper::Keeper;
use crate::ports::Reservations;
use crate::{Error, eventually, install};

/// The name by which the keeper knows the KDC.
pub(crate) const KDC: &str = "kdc";

const KDC_SCRIPT: &str = include_str!("kdc.sh");
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The mechanism of servers with SASL.
#[derive(Debug, Clone, Copy)]
pub enum Mechanism {
    /// DIGEST-MD5.
    Digest,
    /// GSSAPI.
    Kerberos,
}

/// The files of a cluster with SASL. They are removed with the cluster.
#[derive(Debug)]
pub struct SaslFiles {
    folder: PathBuf,
}

impl SaslFiles {
    /// Creates all files, and starts the KDC if there is one.
    pub(crate) fn create(
        mechanism: Mechanism,
        keeper: &mut Keeper,
        ports: &mut Reservations,
    ) -> Result<Self, Error> {
        let files = Self { folder: keeper.folder().join("sasl") };
        fs::create_dir(&files.folder)?;
        let module = match mechanism {
            Mechanism::Digest => format!(
                r#"{}.server.auth.DigestLoginModule required user_alice="alice-secret" user_bob="böb-secret" user_carol="密码-secret""#,
                install::package()
            ),
            Mechanism::Kerberos => {
                files.start_kdc(keeper, ports.reserve()?)?;
                format!(
                    "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true isInitiator=false \
                     keyTab={:?} principal=\"zookeeper/localhost@ZKCOORD.TEST\"",
                    files.folder.join("server.keytab")
                )
            }
        };
        fs::write(files.jaas(), format!("Server {{ {module}; }};\n"))?;
        Ok(files)
    }

    /// Returns the folder with all files.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the servers' JAAS file, which they read when they start.
    #[must_use]
    pub fn jaas(&self) -> PathBuf {
        self.folder.join("server.jaas")
    }

    pub(crate) fn java_options(&self) -> Vec<String> {
        vec![
            format!("-Djava.security.auth.login.config={}", self.jaas().display()),
            format!("-Djava.security.krb5.conf={}", self.folder.join("krb5.conf").display()),
            format!(
                "-Dzookeeper.authProvider.1={}.server.auth.SASLAuthenticationProvider",
                install::package()
            ),
            "-Dzookeeper.sessionRequireClientSASLAuth=true".into(),
            // Later releases refuse DIGEST-MD5 in this mode, which is their default (ZOOKEEPER-5043).
            "-Dzookeeper.fips-mode=false".into(),
        ]
    }

    /// Returns when the users have their first tickets.
    fn start_kdc(&self, keeper: &mut Keeper, port: u16) -> Result<(), Error> {
        let build = install::BUILD;
        let path = format!("{build}/bin:{}:/usr/sbin", install::given("PATH").unwrap_or_default());
        if !std::env::split_paths(&path).any(|folder| folder.join("krb5kdc").exists()) {
            return Err(Error::new("the tests need a KDC; run `make setup`"));
        }
        keeper.start_script(KDC, &format!("port={port} build={build:?} PATH={path:?}\n{KDC_SCRIPT}"))?;
        let log_in = |user: &str| {
            let mut kinit = Command::new("kinit");
            kinit.args(["-k", "-t", &format!("{user}.keytab"), "-c", &format!("{user}.cache"), user]);
            kinit
                .current_dir(&self.folder)
                .env("PATH", &path)
                .env("KRB5_CONFIG", "krb5.conf")
                .output()
                .is_ok_and(|ran| ran.status.success())
        };
        let has_started = eventually(START_TIMEOUT, || keeper.log(KDC).contains("commencing operation"));
        if has_started && log_in("alice") && log_in("bob") {
            return Ok(());
        }
        Err(Error::new(format!("the KDC gives no tickets:\n{}", keeper.log(KDC))))
    }
}
