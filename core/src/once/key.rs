//! The directory of a job's key. Different keys have different directories.

use sha2::{Digest, Sha256};

use crate::error::Result;
use crate::path::{ZnodePath, percent_encoded};

/// A key whose escaped form is longer than this is hashed instead, because such a name would be unreadable anyway.
const MAX_ESCAPED_LEN: usize = 200;

/// Returns the directory of the key: `key=KEY` if that is a valid name, or else `key%` and the key with percent-encoding, or else
/// `key#` and its SHA-256.
///
/// # Errors
/// `INVALID_ARGUMENT` if the job's path leaves no room for a name.
pub(super) fn directory(job: &ZnodePath, key: &str) -> Result<ZnodePath> {
    let named = |name: String| ZnodePath::parse_derived("key", key, &job.child(&name));
    if let Some(plain) = named(format!("key={key}")).ok().filter(|_| !key.contains('/')) {
        return Ok(plain);
    }
    let escaped: String = percent_encoded(key).take(MAX_ESCAPED_LEN + 1).collect();
    if escaped.len() <= MAX_ESCAPED_LEN {
        return named(format!("key%{escaped}"));
    }
    let hash: Vec<_> = Sha256::digest(key).iter().map(|byte| format!("{byte:02x}")).collect();
    named(format!("key#{}", hash.concat()))
}

/// Returns whether the directory of a key may have this name.
pub(crate) fn is_key(name: &str) -> bool {
    name.strip_prefix("key").is_some_and(|rest| rest.starts_with(['=', '%', '#']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_its_own_name_if_it_can_be() {
        let job = ZnodePath::parse("path", "/j").unwrap();
        let directory = |key: &str| directory(&job, key).unwrap().as_str().to_owned();
        assert_eq!(directory("2026-11 ü"), "/j/key=2026-11 ü");
        assert_eq!(directory("a%2Fb"), "/j/key=a%2Fb");
        assert_eq!(directory("a/b"), "/j/key%a%2Fb");
        assert_eq!(directory("%\0\u{1f512}"), "/j/key%%25%00%F0%9F%94%92");
        let hash = "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0";
        assert_eq!(directory(&"a".repeat(1_000_000)), format!("/j/key#{hash}"));
    }
}
