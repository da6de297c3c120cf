//! A file that an option of [`Tls`](super::Tls) names, and the errors about it.

use std::path::{Path, PathBuf};
use std::{fmt, fs};

use super::pem::{self, Block};
use super::redacted_path;
use crate::error::{Error, ErrorCode, Result};

/// A file that an argument names, with its contents.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct File {
    pub(super) argument: &'static str,
    pub(super) path: PathBuf,
    pub(super) bytes: Vec<u8>,
}

impl File {
    /// The size limit of a file, well above the size of any real certificate bundle.
    const MAX_BYTES: u64 = 16 << 20;

    pub(super) fn read(argument: &'static str, path: &Path) -> Result<File> {
        let unreadable = |error| {
            let what = format!("{argument} {}: cannot be read", redacted_path(path));
            Error::of_system(ErrorCode::InvalidArgument, what, &error)
        };
        let metadata = fs::metadata(path).map_err(unreadable)?;
        if !metadata.is_file() {
            return Err(refuse(argument, path, "is not a file"));
        }
        if metadata.len() > File::MAX_BYTES {
            return Err(refuse(
                argument,
                path,
                "is too large: certificates and keys may have at most 16 MiB",
            ));
        }
        let bytes = fs::read(path).map_err(unreadable)?;
        // Refuse the file even if its other blocks are readable, because a revocation list must not be skipped.
        if memchr::memmem::find(&bytes, b"B\0E\0G\0I\0N\0").is_some() {
            return Err(refuse(argument, path, "holds text in UTF-16; save it as UTF-8"));
        }
        Ok(File { argument, path: path.to_owned(), bytes })
    }

    pub(super) fn blocks(&self) -> Vec<Block> {
        pem::blocks(&self.bytes)
    }

    /// Returns the contents of one of the file's blocks.
    pub(super) fn der<'a>(&self, block: &'a Block) -> Result<&'a [u8]> {
        block.der().map_err(|problem| self.refuse(problem))
    }

    /// Returns the error for a file that does not contain the `wanted` item. If possible, the message says what the file
    /// contains instead.
    pub(super) fn missing_item_error(&self, wanted: &str) -> Error {
        match pem::describe_wrong_file(&self.bytes) {
            Some(found) => self.refuse(format!("holds no {wanted}: {found}")),
            None => self.refuse(format!("holds no {wanted} in PEM or DER")),
        }
    }

    pub(super) fn refuse(&self, problem: impl fmt::Display) -> Error {
        refuse(self.argument, &self.path, problem)
    }
}

impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The contents are left out, because they may be a key.
        f.debug_struct("File")
            .field("argument", &self.argument)
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

/// Returns an error that says which file cannot be used and why. It has the whole path, because files often differ only in the
/// end of their paths.
pub(super) fn refuse(argument: &str, path: &Path, problem: impl fmt::Display) -> Error {
    Error::new(ErrorCode::InvalidArgument, format!("{argument} {}: {problem}", redacted_path(path)))
}
