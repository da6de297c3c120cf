//! The versions of the formats in which zkcoord stores its own data, and the error for bytes that it cannot read.
//!
//! Every format begins with its version. A change of the bytes or of their meaning needs the next number, and the code goes on
//! reading all earlier ones. ZNODES.md lists them.

use crate::error::{Error, ErrorCode};

/// A stored format.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Format {
    /// The bytes in front of the version.
    pub(crate) name: &'static str,
    /// The version that this build writes, which is the newest one that it reads.
    pub(crate) version: u8,
    pub(crate) spelling: Spelling,
}

/// The way in which a format writes its version.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Spelling {
    /// In decimal digits.
    Digits,
    /// As one byte below 32, so that the text of another program is not taken for a version.
    Byte,
}

impl Format {
    /// Returns the beginning of the data that this build writes: the name and the version.
    pub(crate) fn header(self) -> String {
        match self.spelling {
            Spelling::Digits => format!("{}{}", self.name, self.version),
            Spelling::Byte => format!("{}{}", self.name, char::from(self.version)),
        }
    }

    /// Returns a message that advises an upgrade if `data` is in a newer version of this format than this build can read.
    pub(crate) fn describe_newer(self, data: &[u8]) -> Option<String> {
        let (found, known) = (self.version_of(data)?, self.version);
        (found > u64::from(known)).then(|| {
            format!("written by a newer zkcoord: format {found}, this one reads up to {known}; upgrade")
        })
    }

    /// Returns a `BAD_DATA` error if `data` is in a newer version of this format. `node` describes the node in the message.
    pub(crate) fn refuse_newer(self, node: &str, data: &[u8]) -> Option<Error> {
        self.describe_newer(data).map(|newer| Error::new(ErrorCode::BadData, format!("{node} was {newer}")))
    }

    /// Returns a `BAD_DATA` error for `data` that cannot be decoded. The message advises an upgrade if the data is in a newer
    /// version, and otherwise quotes the data and ends with `problem`.
    pub(crate) fn refuse(self, node: &str, data: &[u8], problem: &str) -> Error {
        self.refuse_newer(node, data).unwrap_or_else(|| {
            let found = format!("{node} holds {} bytes, {}", data.len(), data.escape_ascii());
            Error::new(ErrorCode::BadData, format!("{found:.160}; {problem}"))
        })
    }

    fn version_of(self, data: &[u8]) -> Option<u64> {
        let rest = data.strip_prefix(self.name.as_bytes())?;
        match self.spelling {
            Spelling::Digits => {
                str::from_utf8(rest.split(|byte| !byte.is_ascii_digit()).next()?).ok()?.parse().ok()
            }
            Spelling::Byte => rest.first().copied().filter(|version| *version < b' ').map(u64::from),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_higher_number_behind_the_name_is_a_newer_version() {
        let text = Format { name: "once ", version: 2, spelling: Spelling::Digits };
        let binary = Format { name: "zkw", version: 2, spelling: Spelling::Byte };
        for (format, data) in [(text, &b"once 3"[..]), (text, b"once 10 \xff"), (binary, b"zkw\x03\xff")] {
            assert!(format.describe_newer(data).is_some(), "{}", data.escape_ascii());
        }
        for data in ["", "once ", "once 1 a", "once 2 a", "once upon", "once -3", "zkw", "zkw\x02", "zkwx"] {
            let newer = [text, binary].map(|format| format.describe_newer(data.as_bytes()));
            assert_eq!(newer, [None, None], "{data}");
        }
    }
}
