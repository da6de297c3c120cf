//! The authorities that the system trusts, for a client without `tls.ca`.
//!
//! openssl-probe is not used on macOS or Windows, where it would fall back to Debian's path. On Windows, any user could create
//! a file at that path.

use std::env;
use std::path::PathBuf;

use super::file::File;
use crate::error::{Error, ErrorCode, Result};

/// Reads the system's trusted authorities, or the file in `SSL_CERT_FILE`. `argument` is the option that error messages name.
pub(super) fn authorities(argument: &'static str) -> Result<File> {
    let named = env::var_os("SSL_CERT_FILE").map(PathBuf::from).filter(|path| path.exists());
    named.map(|path| File::read(argument, &path)).or_else(|| read_system_bundle(argument)).unwrap_or_else(
        || {
            let message =
                format!("{argument}: must be set, because no trusted authorities were found on this system");
            Err(Error::new(ErrorCode::InvalidArgument, message))
        },
    )
}

#[cfg(not(windows))]
fn read_system_bundle(argument: &'static str) -> Option<Result<File>> {
    // On macOS, use the system's PEM bundle, because reading the keychain would need Apple's SDK at link time.
    let path = if cfg!(target_os = "macos") {
        "/etc/ssl/cert.pem".into()
    } else {
        openssl_probe::probe().cert_file?
    };
    Some(File::read(argument, &path))
}

#[cfg(windows)]
fn read_system_bundle(argument: &'static str) -> Option<Result<File>> {
    use super::pem;

    let certificates = rustls_native_certs::load_native_certs().certs;
    let text: String = certificates.iter().map(|der| pem::encode(pem::CERTIFICATE, der)).collect();
    // The certificate store is not a file, so use its PowerShell name as the path in error messages.
    (!text.is_empty())
        .then(|| Ok(File { argument, path: r"Cert:\CurrentUser\Root".into(), bytes: text.into() }))
}
