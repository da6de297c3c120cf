//! Verifies the certificate of a server as rustls does, with two additions: host names may be ignored, and a server may show one of the
//! trusted certificates itself.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

use super::der;

#[derive(Debug)]
pub(super) struct Verifier {
    pub(super) standard: Arc<WebPkiServerVerifier>,
    /// The CA certificates that a server may present as its own certificate. `openssl req -x509` marks self-signed certificates
    /// as CAs, and OpenSSL and Java accept them from a server.
    pub(super) trusted: Vec<CertificateDer<'static>>,
    pub(super) rejected: Vec<CertificateDer<'static>>,
    pub(super) verify_hostname: bool,
}

/// Returns whether `error` wraps the webpki error called `name`.
pub(super) fn is_webpki_error(error: &Error, name: &str) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::Other(cause)) if format!("{cause:?}").contains(name))
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{InvalidPurpose, NotValidForName, NotValidForNameContext};
        if self.rejected.contains(end_entity) {
            return Err(InvalidPurpose.into());
        }
        let intermediates: Vec<_> =
            intermediates.iter().filter(|shown| !self.rejected.contains(shown)).cloned().collect();
        let verdict = match self.standard.verify_server_cert(
            end_entity,
            &intermediates,
            server_name,
            ocsp_response,
            now,
        ) {
            // Accept a trusted CA certificate as the server's own, but check its purpose and host name here. When webpki
            // returns this error, it has checked only the validity period.
            Err(error)
                if is_webpki_error(&error, "CaUsedAsEndEntity") && self.trusted.contains(end_entity) =>
            {
                if der::allows_server_auth(end_entity) != Some(true) {
                    return Err(InvalidPurpose.into());
                }
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)
            }
            verdict => verdict.map(drop),
        };
        match verdict {
            // The name is checked last, so these errors mean that everything else was valid.
            Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }))
                if !self.verify_hostname => {}
            verdict => verdict?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, cert, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, cert, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use rustls::RootCertStore;
    use rustls::crypto::aws_lc_rs;

    use super::*;

    /// Returns a certificate for `zk1` with CA:TRUE, which is valid for two days.
    fn self_signed(usage: &str) -> CertificateDer<'static> {
        let arguments = format!(
            "req -x509 -newkey ed25519 -nodes -keyout /dev/null -outform der -days 2 -subj /CN=zk \
             -addext subjectAltName=DNS:zk1 -addext extendedKeyUsage={usage}"
        );
        let made = Command::new("openssl").args(arguments.split(' ')).output().unwrap();
        assert!(made.status.success(), "{made:?}");
        made.stdout.into()
    }

    #[test]
    fn a_trusted_certificate_that_a_server_shows_is_checked_like_any_other() {
        let (server, client) = (self_signed("clientAuth,serverAuth"), self_signed("clientAuth"));
        let (stranger, trusted) = (self_signed("serverAuth"), vec![server.clone(), client.clone()]);
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.clone());
        let standard =
            WebPkiServerVerifier::builder_with_provider(roots.into(), aws_lc_rs::default_provider().into());
        let standard = standard.build().unwrap();
        for verify_hostname in [true, false] {
            let verifier = Verifier {
                standard: standard.clone(),
                trusted: trusted.clone(),
                rejected: Vec::new(),
                verify_hostname,
            };
            let accepts = |certificate: &CertificateDer<'_>, host: &str, days: i64| {
                let then = UnixTime::now().as_secs().saturating_add_signed(days * 86_400);
                let then = UnixTime::since_unix_epoch(Duration::from_secs(then));
                verifier.verify_server_cert(certificate, &[], &host.try_into().unwrap(), &[], then).is_ok()
            };
            assert!(accepts(&server, "zk1", 1));
            assert_eq!(accepts(&server, "zk2", 1), !verify_hostname);
            assert!(!accepts(&server, "zk1", 3) && !accepts(&server, "zk1", -1));
            assert!(!accepts(&client, "zk1", 1) && !accepts(&stranger, "zk1", 1));
            let rejecting = Verifier { rejected: vec![server.clone()], ..verifier };
            assert!(
                rejecting
                    .verify_server_cert(&server, &[], &"zk1".try_into().unwrap(), &[], UnixTime::now())
                    .is_err()
            );
        }
    }
}
