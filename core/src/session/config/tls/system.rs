//! The authorities that the system trusts, for a client without `tls.ca`.
//!
//! openssl-probe knows neither macOS nor Windows, and falls back to Debian's path there. On Windows, any user can create that file.

use std::env;
use std::path::PathBuf;

use super::file::File;
use crate::error::{Error, ErrorCode, Result};

/// Reads them as the default of `argument`.
pub(super) fn authorities(argument: &'static str) -> Result<File> {
    let named = env::var_os("SSL_CERT_FILE").map(PathBuf::from).filter(|path| path.exists());
    named.map(|path| File::read(argument, &path)).or_else(|| installed(argument)).unwrap_or_else(|| {
        let message =
            format!("{argument}: must be set, because no trusted authorities were found on this system");
        Err(Error::new(ErrorCode::InvalidArgument, message))
    })
}

#[cfg(not(windows))]
fn installed(argument: &'static str) -> Option<Result<File>> {
    // Reading the keychain would need Apple's SDK at link time.
    let path = if cfg!(target_os = "macos") {
        "/etc/ssl/cert.pem".into()
    } else {
        openssl_probe::probe().cert_file?
    };
    Some(File::read(argument, &path))
}

#[cfg(windows)]
fn installed(argument: &'static str) -> Option<Result<File>> {
    use super::pem;

    let certificates = rustls_native_certs::load_native_certs().certs;
    let text: String = certificates.iter().map(|der| pem::encode(pem::CERTIFICATE, der)).collect();
    // Messages call the store by its name in PowerShell.
    (!text.is_empty())
        .then(|| Ok(File { argument, path: r"Cert:\CurrentUser\Root".into(), bytes: text.into() }))
}
