//! The contents of the file `tls.ca`.

use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};

use super::file::File;
use super::{der, pem};
use crate::error::Result;

/// The trusted certificates, and their revocation lists.
pub(super) struct Authorities {
    pub(super) roots: RootCertStore,
    pub(super) certificates: Vec<CertificateDer<'static>>,
    /// The certificates that the file marks as untrusted for server authentication. They are rejected even if a trusted
    /// authority has signed them.
    pub(super) rejected: Vec<CertificateDer<'static>>,
    pub(super) revocation_lists: Vec<CertificateRevocationListDer<'static>>,
    /// The reason for each certificate that was skipped. These are not errors, so that one bad certificate does not make a
    /// whole system bundle unusable.
    pub(super) skipped: Vec<String>,
}

impl Authorities {
    pub(super) fn read(file: &File) -> Result<Authorities> {
        let (mut roots, mut rejected) = (RootCertStore::empty(), Vec::new());
        let (mut certificates, mut revocation_lists, mut skipped) = (Vec::new(), Vec::new(), Vec::new());
        for block in file.blocks() {
            let certificate = match block.label.as_str() {
                pem::CERTIFICATE if block.is_commented_out => Err("has other text before its BEGIN"),
                _ if block.is_commented_out => continue,
                pem::CERTIFICATE => Ok(file.der(&block)?),
                "X509 CERTIFICATE" => block.der().map_err(|_| "is damaged"),
                "TRUSTED CERTIFICATE" => match block.der().ok().and_then(der::split_trusted) {
                    Some((certificate, true)) => Ok(certificate),
                    Some((certificate, false)) => {
                        rejected.push(certificate.to_vec().into());
                        Err("is a TRUSTED CERTIFICATE, but not for serverAuth")
                    }
                    None => Err("is damaged"),
                },
                "PKCS7" => Err("is a PKCS7 bundle, which `openssl pkcs7 -print_certs` converts"),
                pem::REVOCATION_LIST => {
                    revocation_lists.push(file.der(&block)?.to_vec().into());
                    continue;
                }
                _ => continue,
            };
            let added = certificate.and_then(|certificate| {
                roots.add(certificate.into()).map_err(|_| "is no valid certificate")?;
                Ok(CertificateDer::from(certificate.to_vec()))
            });
            match added {
                Ok(certificate) => certificates.push(certificate),
                Err(why) => skipped.push(format!("the block on line {} {why}", block.line)),
            }
        }
        match (certificates.is_empty(), skipped.first()) {
            (true, None) => Err(file.missing_item_error("certificate")),
            (true, Some(why)) => {
                Err(file.refuse(format!("holds no certificate of an authority that can be used: {why}")))
            }
            (false, _) => Ok(Authorities { roots, certificates, rejected, revocation_lists, skipped }),
        }
    }

    /// Encodes the certificates and revocation lists as PEM for zookeeper-client.
    pub(super) fn encode(&self) -> String {
        let certificates = self.certificates.iter().map(|der| pem::encode(pem::CERTIFICATE, der));
        let lists = self.revocation_lists.iter().map(|der| pem::encode(pem::REVOCATION_LIST, der));
        certificates.chain(lists).collect()
    }
}
