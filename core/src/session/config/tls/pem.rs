//! Splits a file into its certificates, keys and revocation lists, however it was saved: with a byte order mark, indented,
//! on one line, or as DER.
//!
//! The PEM parser of rustls is not used, because it cannot read encrypted keys, silently skips unknown blocks, and may quote part
//! of a private key in its errors. No error message here shows a file's contents.

use base64ct::{Base64, Base64Unpadded, Encoding};

use super::der::{self, INTEGER, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE};

pub(super) const CERTIFICATE: &str = "CERTIFICATE";
pub(super) const REVOCATION_LIST: &str = "X509 CRL";
pub(super) const KEY: &str = "PRIVATE KEY";
pub(super) const ENCRYPTED_KEY: &str = "ENCRYPTED PRIVATE KEY";

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// One PEM block: a certificate, a key or a revocation list, for example.
pub(super) struct Block {
    pub(super) label: String,
    /// The line on which it begins.
    pub(super) line: usize,
    /// The header `DEK-Info` of a key in OpenSSL's traditional encryption: the cipher and its initialization vector.
    pub(super) encryption: Option<String>,
    /// The decoded contents, or `None` if the block is damaged or commented out.
    der: Option<Vec<u8>>,
    /// True if other text precedes `-----BEGIN` on the same line. OpenSSL ignores the block then, so people disable
    /// certificates that way.
    pub(super) is_commented_out: bool,
}

impl Block {
    /// Returns the decoded contents. The error text is worded to follow the file's name in a message.
    pub(super) fn der(&self) -> Result<&[u8], String> {
        let damaged = || format!("is not valid PEM: the block on line {} is damaged or cut off", self.line);
        self.der.as_deref().ok_or_else(damaged)
    }
}

/// Returns the blocks of a file.
pub(super) fn blocks(bytes: &[u8]) -> Vec<Block> {
    if let Some(label) = label_of_der(bytes) {
        let der = Some(bytes.to_vec());
        return vec![Block { label: label.into(), line: 1, encryption: None, der, is_commented_out: false }];
    }
    // Accept a literal `\n` as a line break, because PEM that has passed through JSON or an environment variable is often escaped.
    let text =
        String::from_utf8_lossy(bytes).replace("\\r", " ").replace("\\n", "\r").replace('\u{feff}', "");
    let mut pieces = text.split(BEGIN);
    let mut before = pieces.next().unwrap_or_default();
    let (mut found, mut line) = (Vec::new(), 1);
    for piece in pieces {
        line += before.matches('\n').count();
        let prefix = before.rsplit(['\n', '\r']).next().unwrap_or_default();
        let prefix = prefix.trim_end_matches([' ', '\t', '"', '\'']);
        let continues_comment =
            !before.contains('\n') && found.last().is_some_and(|last: &Block| last.is_commented_out);
        let is_commented_out = continues_comment
            || !(prefix.is_empty() || prefix.contains("-----END ") && prefix.ends_with(DASHES));
        let (label, rest) = piece.split_once(DASHES).unwrap_or_default();
        let body = rest.split_once(&format!("-----END {label}{DASHES}")).filter(|_| !is_commented_out);
        let (encryption, der) = body.map_or((None, None), |(body, _)| decode(body));
        found.push(Block { label: label.into(), line, encryption, der, is_commented_out });
        before = piece;
    }
    found
}

/// Returns a block in the form that zookeeper-client reads.
pub(super) fn encode(label: &str, der: &[u8]) -> String {
    format!("{BEGIN}{label}{DASHES}\n{}\n-----END {label}{DASHES}\n", Base64::encode_string(der))
}

/// Guesses what kind of file the user has supplied by mistake, and returns a description with advice for the error message.
pub(super) fn describe_wrong_file(bytes: &[u8]) -> Option<&'static str> {
    let blocks = blocks(bytes);
    let has = |part: &str| blocks.iter().any(|block| block.label.contains(part));
    // Recognize PKCS12 by its first bytes: the version number 3, followed by a `SEQUENCE`. `der::members` cannot be used,
    // because a key store need not be strict DER.
    let is_pkcs12 = bytes.first() == Some(&SEQUENCE)
        && bytes.windows(4).take(8).any(|start| start == [INTEGER, 1, 3, SEQUENCE]);
    Some(if bytes.trim_ascii().is_empty() {
        "it is empty"
    } else if is_pkcs12 {
        "it is a PKCS12 key store; convert it with `openssl pkcs12 -in FILE -nodes -out store.pem`"
    } else if bytes.starts_with(b"\xfe\xed\xfe\xed") || bytes.starts_with(b"\xce\xce\xce\xce") {
        "it is a Java key store (JKS); convert it with `keytool -importkeystore -srckeystore FILE -destkeystore store.p12 \
         -deststoretype PKCS12` and `openssl pkcs12 -in store.p12 -nodes -out store.pem`"
    } else if bytes.starts_with(b"LS0tLS1CRUdJTi") {
        "it is encoded once more, as in a secret of Kubernetes; decode it with `base64 -d FILE`"
    } else if blocks.iter().any(|block| block.is_commented_out) {
        "other text stands before a BEGIN on its line; remove that"
    } else if has("PKCS7") {
        "it is a PKCS7 bundle; convert it with `openssl pkcs7 -print_certs -in FILE`, and `-inform der` if it is binary"
    } else if has("OPENSSH") {
        "it holds a key of SSH; convert it with `ssh-keygen -p -m PKCS8 -f FILE`"
    } else if has("REQUEST") {
        "it holds a request for a certificate, which an authority has yet to sign"
    } else if has("PUBLIC KEY") {
        "it holds a public key"
    } else if has(KEY) {
        "it holds a private key; check whether the files are swapped"
    } else if has(CERTIFICATE) {
        "it holds a certificate; check whether the files are swapped"
    } else {
        return None;
    })
}

/// Returns the label that a binary file would have in PEM.
fn label_of_der(bytes: &[u8]) -> Option<&'static str> {
    let members = der::members(bytes).filter(|_| bytes.first() == Some(&SEQUENCE))?;
    match members.iter().filter_map(|member| member.first().copied()).collect::<Vec<_>>()[..] {
        [SEQUENCE, SEQUENCE, _] => Some(CERTIFICATE),
        [SEQUENCE, OCTET_STRING] => Some(ENCRYPTED_KEY),
        [INTEGER, SEQUENCE, OCTET_STRING, ..] => Some(KEY),
        [INTEGER, INTEGER, ..] => Some("RSA PRIVATE KEY"),
        [INTEGER, OCTET_STRING, ..] => Some("EC PRIVATE KEY"),
        [OBJECT_IDENTIFIER, ..] => Some("PKCS7"),
        _ => None,
    }
}

/// Returns the header `DEK-Info` and the bytes of the text between BEGIN and END.
fn decode(body: &str) -> (Option<String>, Option<Vec<u8>>) {
    let (mut words, mut encryption, mut base64) = (body.split_whitespace(), None, String::new());
    while let Some(word) = words.next() {
        match word {
            "Proc-Type:" => _ = words.next(),
            "DEK-Info:" => encryption = words.next().map(str::to_owned),
            _ => base64.push_str(word),
        }
    }
    (encryption, Base64Unpadded::decode_vec(base64.trim_end_matches('=')).ok())
}
