//! Options for connecting.

use std::ffi::{CStr, c_char};
use std::path::PathBuf;
use std::time::Duration;

use zkcoord_core::{Acl, Client, ClientBuilder, Error, Sasl, Tls};

use crate::exported::exported;
use crate::pointer::{free, given, handle, null};
use crate::text::{slice, text};
use crate::time::{duration, timeout};

/// Options for zkcoord_client_connect(). Must not be set by two threads at the same time, nor while they are in use.
#[derive(Clone, Default)]
pub struct zkcoord_options {
    session_timeout: Option<Duration>,
    connect_timeout: Option<Duration>,
    grace_period: Option<Duration>,
    identity: Option<String>,
    auth: Vec<(String, Vec<u8>)>,
    sasl: Option<Sasl>,
    tls: Option<Tls>,
    acl: Option<Acl>,
    max_ephemeral_bytes: Option<usize>,
    wait: Option<bool>,
}

/// Returns new options with the default values; free them with zkcoord_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_options_new() -> *mut zkcoord_options {
    handle(zkcoord_options::default())
}

exported! {
    /// Sets how many milliseconds the servers keep the session, and with it its locks, without hearing from the client.
    /// The servers may grant less or more. Default: 10000.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `timeout_ms` is negative. zkcoord_client_connect() refuses less
    /// than 100 ms and more than 24 h.
    fn zkcoord_options_set_session_timeout(options: Option<&mut zkcoord_options>, timeout_ms: i64) {
        given("options", options)?.session_timeout = Some(duration("session_timeout", timeout_ms)?);
    }
}

exported! {
    /// Sets how many milliseconds zkcoord_client_connect() may take. A negative timeout never expires. Default: 10000.
    /// zkcoord_client_connect() refuses 0.
    fn zkcoord_options_set_connect_timeout(options: Option<&mut zkcoord_options>, timeout_ms: i64) {
        given("options", options)?.connect_timeout = Some(timeout(timeout_ms));
    }
}

exported! {
    /// Sets how many milliseconds a close or the exit of the process waits for running work, and a resigned guard keeps its lock.
    /// Work that needs longer keeps its lock until it is complete. It never extends a lease or a max_hold. Default: 3/8 of the session timeout.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `period_ms` is negative. zkcoord_client_connect() refuses more than 24 h.
    fn zkcoord_options_set_grace_period(options: Option<&mut zkcoord_options>, period_ms: i64) {
        given("options", options)?.grace_period = Some(duration("grace_period", period_ms)?);
    }
}

exported! {
    /// Sets whether zkcoord_client_connect() waits for a server. Default: true. With false, a program can start during
    /// an outage: the client is suspended until a server answers, and its calls wait for that within their own
    /// timeouts, or follow their on_unreachable. It tries for ever, also if the servers refuse it, and logs why.
    fn zkcoord_options_set_wait(options: Option<&mut zkcoord_options>, wait: bool) {
        given("options", options)?.wait = Some(wait);
    }
}

exported! {
    /// Sets how many bytes the paths of the client's ephemeral nodes may have in all. A call that needs one more node fails
    /// with ZKCOORD_STATUS_QUOTA. Default: 2000000, which is enough for 25000 locks like "/locks/orders/4711". Servers do
    /// not start again after a session with more than twice their jute.maxbuffer: raise that on all of them first, and
    /// give at most 1.9 times its value.
    ///
    /// zkcoord_client_connect() refuses less than 1024 and more than 2147483647.
    fn zkcoord_options_set_max_ephemeral_bytes(options: Option<&mut zkcoord_options>, bytes: usize) {
        given("options", options)?.max_ephemeral_bytes = Some(bytes);
    }
}

exported! {
    /// Sets the text that identifies the client in a queue, at most 1024 bytes. Default: "host:pid".
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `identity` is NULL or not UTF-8. zkcoord_client_connect() checks
    /// the rest.
    fn zkcoord_options_set_identity(options: Option<&mut zkcoord_options>, identity: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.identity = Some(unsafe { text("identity", identity) }?.to_owned());
    }
}

exported! {
    /// Adds credentials for authentication, like the scheme "digest" with the data "user:password" of `len` bytes,
    /// which is copied. May be called several times.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `scheme` is NULL or empty, and if `data` is NULL and `len` is not
    /// 0.
    fn zkcoord_options_add_auth(
        options: Option<&mut zkcoord_options>,
        scheme: *const c_char,
        data: *const u8,
        len: usize
    ) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        let scheme = unsafe { secret("scheme", scheme) }?;
        if scheme.is_empty() {
            return Err(Error::invalid_argument("scheme", scheme, "must not be empty"));
        }
        // SAFETY: borrowed for the call.
        let data = unsafe { slice("data", data, len) }?;
        options.auth.push((scheme.to_owned(), data.to_owned()));
    }
}

exported! {
    /// Makes the client log in by SASL's DIGEST-MD5 on every connection. Both texts are copied. Replaces an earlier
    /// zkcoord_options_set_sasl_...().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a text is NULL or not UTF-8. zkcoord_client_connect() refuses an
    /// empty one, and a user that is not ASCII or has quotes or backslashes. It fails with
    /// ZKCOORD_STATUS_NOT_AUTHORIZED if no server accepts the login.
    fn zkcoord_options_set_sasl_digest(
        options: Option<&mut zkcoord_options>,
        user: *const c_char,
        password: *const c_char
    ) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        let (user, password) = unsafe { (secret("user", user)?, secret("password", password)?) };
        options.sasl = Some(Sasl::digest(user, password));
    }
}

exported! {
    /// Makes the client log in by Kerberos on every connection, with the tickets of kinit or the keytab in
    /// KRB5_CLIENT_KTNAME. The principal of a server is service/host. A NULL `service` is "zookeeper", and a NULL `host`
    /// is each server's name in `hosts`. Replaces an earlier zkcoord_options_set_sasl_...().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a text is not UTF-8. zkcoord_client_connect() fails with
    /// ZKCOORD_STATUS_UNSUPPORTED if the library of MIT Kerberos is not installed, and with
    /// ZKCOORD_STATUS_NOT_AUTHORIZED if there is no ticket or no server accepts it.
    fn zkcoord_options_set_sasl_kerberos(
        options: Option<&mut zkcoord_options>,
        service: *const c_char,
        host: *const c_char
    ) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        let optional = |name, value: *const c_char| (!value.is_null()).then(|| unsafe { text(name, value) }).transpose();
        let service = optional("service", service)?.unwrap_or("zookeeper");
        options.sasl = Some(Sasl::kerberos(service, optional("host", host)?));
    }
}

exported! {
    /// Sets whether connections are encrypted. Default: false. Every zkcoord_options_set_tls_...() function also turns
    /// encryption on, and so do hosts that all begin with "tcp+tls://". False discards the values that those functions
    /// have set.
    ///
    /// zkcoord_client_connect() fails with ZKCOORD_STATUS_INVALID_ARGUMENT if a file cannot be used, with
    /// ZKCOORD_STATUS_CONNECTION_LOST and a message that gives the reason if TLS fails with all servers, and with
    /// ZKCOORD_STATUS_UNSUPPORTED if this library was built without TLS. Clients read their files again for every new
    /// connection, so renewed certificates need no restart.
    fn zkcoord_options_set_tls(options: Option<&mut zkcoord_options>, enabled: bool) {
        let options = given("options", options)?;
        options.tls = enabled.then(|| options.tls.take().unwrap_or_default());
    }
}

exported! {
    /// Sets the PEM file with the certificates of the trusted authorities. No others are trusted then. Default: those
    /// of the system, which the environment variable SSL_CERT_FILE can name.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `file` is NULL or not UTF-8. zkcoord_client_connect() reads the
    /// file.
    fn zkcoord_options_set_tls_ca(options: Option<&mut zkcoord_options>, file: *const c_char) {
        // SAFETY: borrowed for the call.
        unsafe { set_tls_file(options, file, Tls::ca) }?;
    }
}

exported! {
    /// Sets the PEM file with the certificate that the client presents to servers. Servers ask for one unless their
    /// ssl.clientAuth is "none". Requires zkcoord_options_set_tls_key().
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `file` is NULL or not UTF-8. zkcoord_client_connect() reads the
    /// file.
    fn zkcoord_options_set_tls_cert(options: Option<&mut zkcoord_options>, file: *const c_char) {
        // SAFETY: borrowed for the call.
        unsafe { set_tls_file(options, file, Tls::cert) }?;
    }
}

exported! {
    /// Sets the PEM file with the private key of the certificate. It may be the same file.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `file` is NULL or not UTF-8. zkcoord_client_connect() reads the
    /// file.
    fn zkcoord_options_set_tls_key(options: Option<&mut zkcoord_options>, file: *const c_char) {
        // SAFETY: borrowed for the call.
        unsafe { set_tls_file(options, file, Tls::key) }?;
    }
}

exported! {
    /// Sets the password of an encrypted private key, which is copied. It is ignored if the key is not encrypted.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if `password` is NULL.
    fn zkcoord_options_set_tls_key_password(options: Option<&mut zkcoord_options>, password: *const c_char) {
        let options = given("options", options)?;
        if password.is_null() {
            return Err(null("password"));
        }
        // SAFETY: borrowed for the call.
        let password = unsafe { CStr::from_ptr(password) }.to_bytes();
        options.change_tls(|tls| tls.key_password(password));
    }
}

exported! {
    /// Sets whether a server's certificate must be valid for the host named in `hosts`. Default: true. Without this
    /// check, anyone with a certificate of a trusted authority can impersonate the server.
    fn zkcoord_options_set_tls_verify_hostname(options: Option<&mut zkcoord_options>, verify: bool) {
        given("options", options)?.change_tls(|tls| tls.verify_hostname(verify));
    }
}

exported! {
    /// Sets who may access the nodes that the client creates: "open" (everyone), "creator" (only clients
    /// that authenticated like the creator), or "read" (the creator has all rights, everyone may read). A client with auth or
    /// SASL must set this; for others the default is "open".
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT for any other name.
    fn zkcoord_options_set_acl(options: Option<&mut zkcoord_options>, acl: *const c_char) {
        let options = given("options", options)?;
        // SAFETY: borrowed for the call.
        options.acl = Some(Acl::from_name(unsafe { text("acl", acl) }?)?);
    }
}

/// Returns a new copy of the options, or NULL for NULL; free it with zkcoord_options_free().
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_options_clone(options: Option<&zkcoord_options>) -> *mut zkcoord_options {
    options.cloned().map_or(std::ptr::null_mut(), handle)
}

/// Takes ownership of the options and frees them. NULL is allowed. Clients that were connected with them are not
/// affected.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_options_free(options: Option<Box<zkcoord_options>>) {
    free(options);
}

/// Sets one of the files with `set`.
///
/// # Safety
/// As for [`text`].
unsafe fn set_tls_file(
    options: Option<&mut zkcoord_options>,
    file: *const c_char,
    set: fn(Tls, PathBuf) -> Tls,
) -> Result<(), Error> {
    let options = given("options", options)?;
    // It may be the contents of a key in place of their path.
    // SAFETY: the caller's promise.
    let file = PathBuf::from(unsafe { secret("file", file) }?);
    options.change_tls(|tls| set(tls, file));
    Ok(())
}

/// Returns a text that no error may show.
///
/// # Safety
/// As for [`text`].
unsafe fn secret<'a>(name: &str, value: *const c_char) -> Result<&'a str, Error> {
    if value.is_null() {
        return Err(null(name));
    }
    // SAFETY: the caller's promise.
    unsafe { text(name, value) }.map_err(|_| Error::invalid_argument(name, "...", "must be UTF-8"))
}

impl zkcoord_options {
    fn change_tls(&mut self, change: impl FnOnce(Tls) -> Tls) {
        self.tls = Some(change(self.tls.take().unwrap_or_default()));
    }

    /// Returns core's builder with these options.
    pub(crate) fn builder(&self, hosts: &str) -> ClientBuilder {
        let mut builder = self.acl.into_iter().fold(Client::builder(hosts), ClientBuilder::acl);
        if let Some(timeout) = self.session_timeout {
            builder = builder.session_timeout(timeout);
        }
        if let Some(timeout) = self.connect_timeout {
            builder = builder.connect_timeout(timeout);
        }
        if let Some(period) = self.grace_period {
            builder = builder.grace_period(period);
        }
        if let Some(bytes) = self.max_ephemeral_bytes {
            builder = builder.max_ephemeral_bytes(bytes);
        }
        if let Some(wait) = self.wait {
            builder = builder.wait(wait);
        }
        if let Some(identity) = &self.identity {
            builder = builder.identity(identity);
        }
        if let Some(sasl) = &self.sasl {
            builder = builder.sasl(sasl.clone());
        }
        if let Some(tls) = &self.tls {
            builder = builder.tls(tls.clone());
        }
        for (scheme, data) in &self.auth {
            builder = builder.auth(scheme, data.as_slice());
        }
        builder
    }
}
