//! The core's `ClientBuilder`.

use napi::bindgen_prelude::Uint8Array;
use napi_derive::napi;
use zkcoord::{Acl, Op, Tls};

use crate::client::Client;
use crate::error::Outcome;
use crate::promise::{Pending, milliseconds};

/// Options of `connect`, with all defaults filled in. Times are in milliseconds.
#[napi(object, object_to_js = false)]
pub struct ConnectOptions {
    /// Core's `ClientBuilder::session_timeout`.
    pub session_timeout: f64,
    /// Core's `ClientBuilder::connect_timeout`.
    pub connect_timeout: f64,
    /// Core's `ClientBuilder::identity`.
    pub identity: Option<String>,
    /// Core's `ClientBuilder::auth`, called for each.
    pub auth: Vec<Auth>,
    /// Core's `ClientBuilder::sasl`, if it is given.
    pub sasl: Option<SaslOptions>,
    /// `open`, `creator` or `read`.
    pub acl: Option<String>,
    /// Core's `ClientBuilder::tls`; without it connections are not encrypted.
    pub tls: Option<TlsOptions>,
    /// Core's `ClientBuilder::grace_period`, if it is given.
    pub grace_period: Option<f64>,
    /// Core's `ClientBuilder::max_ephemeral_bytes`, if it is given.
    pub max_ephemeral_bytes: Option<u32>,
    /// Core's `ClientBuilder::wait`.
    pub wait: bool,
}

/// Core's `Sasl`: DIGEST-MD5 if there is a password, and otherwise Kerberos.
#[napi(object, object_to_js = false)]
pub struct SaslOptions {
    /// The user, or the service.
    pub name: String,
    /// The user's password.
    pub password: Option<String>,
    /// The service's host.
    pub host: Option<String>,
}

/// Core's `Tls`.
#[napi(object, object_to_js = false)]
pub struct TlsOptions {
    /// The path of a PEM file.
    pub ca: Option<String>,
    /// The path of a PEM file.
    pub cert: Option<String>,
    /// The path of a PEM file.
    pub key: Option<String>,
    /// Core's `Tls::key_password`.
    pub key_password: Option<Uint8Array>,
    /// Core's `Tls::verify_hostname`.
    pub verify_hostname: bool,
}

impl From<TlsOptions> for Tls {
    fn from(options: TlsOptions) -> Tls {
        type Set = fn(Tls, String) -> Tls;
        let files = [(options.ca, Tls::ca as Set), (options.cert, Tls::cert), (options.key, Tls::key)];
        let given = files.into_iter().filter_map(|(file, set)| Some((file?, set)));
        let tls = Tls::new().verify_hostname(options.verify_hostname);
        let tls = options.key_password.iter().fold(tls, |tls, password| tls.key_password(password.to_vec()));
        given.fold(tls, |tls, (file, set)| set(tls, file))
    }
}

/// The credentials with which a client authenticates.
#[napi(object, object_to_js = false)]
pub struct Auth {
    /// For example `digest`.
    pub scheme: String,
    /// For example `user:password`.
    pub credentials: Uint8Array,
}

/// Connects to an ensemble.
#[napi(catch_unwind, ts_return_type = "Outcome<Pending<Client>>")]
pub fn connect(hosts: String, options: ConnectOptions) -> Outcome<Pending> {
    Outcome(connecting(&hosts, options).map(|op| Pending::new(op, None, Client::new)))
}

fn connecting(hosts: &str, options: ConnectOptions) -> zkcoord::Result<Op<zkcoord::Client>> {
    let mut builder = zkcoord::Client::builder(hosts)
        .session_timeout(milliseconds(options.session_timeout))
        .connect_timeout(milliseconds(options.connect_timeout))
        .wait(options.wait);
    if let Some(acl) = options.acl {
        builder = builder.acl(Acl::from_name(&acl)?);
    }
    if let Some(identity) = options.identity {
        builder = builder.identity(identity);
    }
    if let Some(period) = options.grace_period {
        builder = builder.grace_period(milliseconds(period));
    }
    if let Some(bytes) = options.max_ephemeral_bytes {
        builder = builder.max_ephemeral_bytes(bytes as usize);
    }
    for auth in options.auth {
        builder = builder.auth(auth.scheme, auth.credentials.to_vec());
    }
    if let Some(SaslOptions { name, password, host }) = options.sasl {
        builder = builder.sasl(match password {
            Some(password) => zkcoord::Sasl::digest(name, password),
            None => zkcoord::Sasl::kerberos(name, host.as_deref()),
        });
    }
    if let Some(tls) = options.tls {
        builder = builder.tls(tls.into());
    }
    Ok(builder.connect())
}
