//! A minimal DER reader for the few fields of certificates and keys that rustls does not expose.

use std::ops::RangeInclusive;

use pkcs8::der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use pkcs8::der::{DateTime, Decode, Reader, SliceReader};

pub(super) const INTEGER: u8 = 0x02;
pub(super) const OCTET_STRING: u8 = 0x04;
pub(super) const OBJECT_IDENTIFIER: u8 = 0x06;
pub(super) const SEQUENCE: u8 = 0x30;

// Object identifiers of RFC 5280, encoded.
const EXTENDED_KEY_USAGE: &[u8] = b"\x06\x03\x55\x1d\x25";
const ANY_USAGE: &[u8] = b"\x06\x04\x55\x1d\x25\x00";
const SERVER_USAGE: &[u8] = b"\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x01";

/// Returns the elements that follow each other in `bytes`, each with its tag and length.
fn elements(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let (mut reader, mut found) = (SliceReader::new(bytes).ok()?, Vec::new());
    while !reader.is_finished() {
        found.push(reader.tlv_bytes().ok()?);
    }
    Some(found)
}

/// Returns the children of a constructed DER element, such as a `SEQUENCE`.
pub(super) fn members(element: &[u8]) -> Option<Vec<&[u8]>> {
    elements(AnyRef::from_der(element).ok()?.value())
}

fn find_by_tag<'a>(elements: &[&'a [u8]], tag: u8) -> Option<&'a [u8]> {
    elements.iter().copied().find(|element| element.first() == Some(&tag))
}

/// Returns whether a certificate may be that of a server: it has no extended key usage, or one with `serverAuth`.
pub(super) fn allows_server_auth(certificate: &[u8]) -> Option<bool> {
    const EXTENSIONS: u8 = 0xa3;
    let fields = members(members(certificate)?.first()?)?;
    let Some(extensions) = find_by_tag(&fields, EXTENSIONS) else { return Some(true) };
    for extension in members(members(extensions)?.first()?)? {
        if let [EXTENDED_KEY_USAGE, .., value] = members(extension)?[..] {
            return Some(members(members(value)?.first()?)?.contains(&SERVER_USAGE));
        }
    }
    Some(true)
}

/// Returns the period in which a certificate is valid.
pub(super) fn validity(certificate: &[u8]) -> Option<RangeInclusive<DateTime>> {
    let fields = members(members(certificate)?.first()?)?;
    // It follows the signature's algorithm and the issuer.
    let period = fields.into_iter().filter(|field| field.first() == Some(&SEQUENCE)).nth(2)?;
    let time = |element: &[u8]| match UtcTime::from_der(element) {
        Ok(time) => Some(time.to_date_time()),
        Err(_) => Some(GeneralizedTime::from_der(element).ok()?.to_date_time()),
    };
    let [start, end] = members(period)?[..] else { return None };
    Some(time(start)?..=time(end)?)
}

/// Parses OpenSSL's `TRUSTED CERTIFICATE` format, which is a certificate followed by trust settings (`X509_CERT_AUX` in
/// OpenSSL's `x_x509a.c`). Returns the certificate, and whether the settings trust it for server authentication.
pub(super) fn split_trusted(bytes: &[u8]) -> Option<(&[u8], bool)> {
    const REJECTED: u8 = 0xa0;
    let (certificate, settings) = match elements(bytes)?[..] {
        [certificate] => return Some((certificate, true)),
        [certificate, settings] => (certificate, members(settings)?),
        _ => return None,
    };
    let names_servers = |tag, without_list| match find_by_tag(&settings, tag) {
        Some(list) => Some(members(list)?.iter().any(|usage| [SERVER_USAGE, ANY_USAGE].contains(usage))),
        None => Some(without_list),
    };
    Some((certificate, names_servers(SEQUENCE, true)? && !names_servers(REJECTED, false)?))
}
