//! Session passwords and digest identities, computed as ZooKeeper computes them.

use crate::ensemble::{SessionId, User};
use base64ct::{Base64, Encoding};
use sha1::{Digest, Sha1};

/// Returns the password of a session. Test tools rely on it being the output of `java.util.Random`, seeded with the id.
pub(crate) fn password(session: SessionId) -> [u8; 16] {
    const MULTIPLIER: i64 = 0x5_DEEC_E66D;
    let mut state = session ^ 0xB341_5C00 ^ MULTIPLIER;
    let mut password = [0; 16];
    for word in password.chunks_mut(4) {
        state = state.wrapping_mul(MULTIPLIER).wrapping_add(0xB);
        word.copy_from_slice(&((state >> 16) as u32).to_le_bytes());
    }
    password
}

/// Returns the identity for `name:password`.
pub(crate) fn digest(credentials: &str) -> User {
    let name = credentials.split(':').next().unwrap_or_default();
    format!("{name}:{}", Base64::encode_string(&Sha1::digest(credentials)))
}
