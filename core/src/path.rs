//! Checked znode paths.

use std::fmt::Display;
use std::sync::Arc;

use crate::error::{Error, Result};

/// The name of the ephemeral child with which a sweep pins a node that it is about to delete.
pub(crate) const SWEEP_PIN: &str = "_zkcoord-sweep";

/// Returns whether a child of a lock's directory is a mailbox, in which a holder answers `zkcoord why`. It is no part of the lock.
pub(crate) fn is_mailbox(name: &str) -> bool {
    name.starts_with("_zkcoord-why-")
}

/// An absolute path below the client's chroot, checked by ZooKeeper's rules before anything is sent.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ZnodePath(Arc<str>);

impl std::fmt::Debug for ZnodePath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Debug::fmt(&self.0, f)
    }
}

/// The maximum length of a path. ZooKeeper's only limit is its packet size, but a longer path is almost certainly a mistake,
/// and every watch stores its path on both the client and the server.
pub(crate) const MAX_BYTES: usize = 4096;

impl ZnodePath {
    /// Validates `path`. `argument` is the name of the user's argument, for the error message.
    ///
    /// The rules are those of `PathUtils.validatePath` in ZooKeeper, except that the root is refused too, because
    /// ZooKeeper itself owns that node.
    pub(crate) fn parse(argument: &str, path: &str) -> Result<ZnodePath> {
        ZnodePath::parse_derived(argument, path, path)
    }

    /// Validates a `path` that was derived from user input. An error names `argument` and shows `value` instead of `path`.
    pub(crate) fn parse_derived(argument: &str, value: &str, path: &str) -> Result<ZnodePath> {
        match problem(path) {
            None => Ok(ZnodePath(path.into())),
            // Suggest `key_path`, because the likely cause is an unescaped name from outside the program, such as a user name.
            Some(problem)
                if argument.starts_with("path")
                    && path.starts_with('/')
                    && (2..=MAX_BYTES).contains(&path.len()) =>
            {
                Err(Error::invalid_argument(
                    argument,
                    value,
                    format!("{problem}; encode names with key_path"),
                ))
            }
            Some(problem) => Err(Error::invalid_argument(argument, value, problem)),
        }
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the checked path of a child whose name is known to be valid.
    pub(crate) fn join(&self, name: &str) -> ZnodePath {
        ZnodePath(self.child(name).into())
    }

    /// Returns the path of the child called `name`.
    pub(crate) fn child(&self, name: &str) -> String {
        [&*self.0, "/", name].concat()
    }

    /// Returns the path one level up, unless that is the root.
    pub(crate) fn parent(&self) -> Option<ZnodePath> {
        let end = self.0.rfind('/').filter(|end| *end > 0)?;
        Some(ZnodePath(self.0[..end].into()))
    }

    /// Returns the ancestors from the top down, without the path itself: `/a`, `/a/b` for `/a/b/c`.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = &str> {
        self.0.match_indices('/').skip(1).map(|(end, _)| &self.0[..end])
    }
}

/// Appends one segment to `base` for each key, such as a user's name or an order's number.
///
/// Every UTF-8 byte except letters, digits and `-._~` is percent-encoded, and so are the keys `.` and `..`. Different keys never give
/// the same path, no key leaves its parent, and all languages agree.
///
/// # Errors
/// `INVALID_ARGUMENT` if `base` is neither a valid path nor `/`, if a key is empty, or if the result exceeds 4,096 bytes.
///
/// # Examples
/// ```
/// assert_eq!(zkcoord::key_path("/orders", [8231])?, "/orders/8231");
/// assert_eq!(zkcoord::key_path("/files", ["ann", "a/b"])?, "/files/ann/a%2Fb");
/// # Ok::<(), zkcoord::Error>(())
/// ```
pub fn key_path(base: impl AsRef<str>, keys: impl IntoIterator<Item = impl Display>) -> Result<String> {
    let mut path = base.as_ref().to_owned();
    if path != "/" {
        ZnodePath::parse("base", &path)?;
    }
    for key in keys.into_iter().map(|key| key.to_string()) {
        if path != "/" {
            path.push('/');
        }
        match key.as_str() {
            "" => return Err(Error::invalid_argument("key", "", "must not be empty")),
            "." | ".." => path.push_str(&"%2E".repeat(key.len())),
            key => path.extend(percent_encoded(key).take(MAX_BYTES)),
        }
        if path.len() > MAX_BYTES {
            let problem = format!("makes the path longer than {MAX_BYTES} bytes; use a hash of the key");
            return Err(Error::invalid_argument("key", key.as_str(), problem));
        }
    }
    Ok(path)
}

/// Percent-encodes all bytes but the unreserved characters of RFC 3986.
pub(crate) fn percent_encoded(text: &str) -> impl Iterator<Item = char> {
    let hex = |digit: u8| b"0123456789ABCDEF"[usize::from(digit)];
    let encode = move |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
        true => [byte, 0, 0].into_iter().take(1),
        false => [b'%', hex(byte >> 4), hex(byte & 15)].into_iter().take(3),
    };
    text.bytes().flat_map(encode).map(char::from)
}

/// Returns what precedes the last slash of a path, and what follows it.
pub(crate) fn split(path: &str) -> (&str, &str) {
    // Use `memrchr`, because `str::rsplit_once` is several times slower, and one acquire and release splits paths nine times.
    memchr::memrchr(b'/', path.as_bytes()).map_or(("", path), |slash| (&path[..slash], &path[slash + 1..]))
}

/// Returns a path without its last component.
pub(crate) fn directory_of(path: &str) -> &str {
    split(path).0
}

/// Returns the last component of a path.
pub(crate) fn name_of(path: &str) -> &str {
    split(path).1
}

fn problem(path: &str) -> Option<String> {
    if path.is_empty() {
        return Some("must not be empty".into());
    }
    if path.len() > MAX_BYTES {
        return Some(format!("must be at most {MAX_BYTES} bytes long"));
    }
    let Some(relative) = path.strip_prefix('/') else {
        return Some("must start with \"/\"".into());
    };
    if relative.is_empty() {
        return Some("must name a node below the root".into());
    }
    for component in relative.split('/') {
        match component {
            "" if path.ends_with('/') && !path.ends_with("//") => {
                return Some("must not end with \"/\"".into());
            }
            "" => return Some("must not contain an empty component (\"//\")".into()),
            "." | ".." => return Some("must not contain \".\" or \"..\" as a component".into()),
            _ => {}
        }
    }
    let refused = path.chars().find(|c| is_refused(*c))?;
    Some(format!("must not contain the character U+{:04X}", refused as u32))
}

/// Returns whether ZooKeeper refuses the character in a path. It looks at UTF-16 code units, and refuses surrogates, which stand
/// for every character from U+10000 on (`PathUtils.validatePath`).
fn is_refused(c: char) -> bool {
    matches!(c, '\u{0}'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_paths_are_kept_unchanged() {
        for path in ["/a", "/a/b.c/d..e", "/ünïcode/路", "/zk_1-2", "/\u{a0}\u{d7ff}\u{f900}\u{ffef}"] {
            assert_eq!(ZnodePath::parse("path", path).unwrap().as_str(), path);
        }
    }

    #[test]
    fn invalid_paths_are_refused_with_the_reason() {
        let long = format!("/{}", "x".repeat(10_000));
        let cases = [
            ("", "empty"),
            ("a", "start with"),
            ("/", "root"),
            ("/a/", "end with"),
            ("//a", "empty component"),
            ("/a//b", "empty component"),
            ("/a//", "empty component"),
            ("/a/./b", "\".\""),
            ("/a/..", "\"..\""),
            ("/a\0b", "U+0000"),
            ("/a\u{7}", "U+0007"),
            ("/a\u{7f}", "U+007F"),
            ("/a\u{e000}", "U+E000"),
            ("/a\u{fff0}", "U+FFF0"),
            ("/a\u{10000}", "U+10000"),
            ("/\u{1f512}/b", "U+1F512"),
            ("/a\u{10ffff}", "U+10FFFF"),
            (long.as_str(), "4096"),
        ];
        for (path, reason) in cases {
            let error = ZnodePath::parse("path", path).unwrap_err();
            assert!(error.message().starts_with("path \""), "{error}");
            assert!(error.message().contains(reason), "{path:?}: {error}");
        }
    }

    #[test]
    fn ancestors_come_from_the_top() {
        let path = ZnodePath::parse("path", "/a/b/c").unwrap();
        assert_eq!(path.ancestors().collect::<Vec<_>>(), ["/a", "/a/b"]);
        assert_eq!(path.child("d"), "/a/b/c/d");
        assert_eq!(path.parent().unwrap().as_str(), "/a/b");
        assert_eq!(ZnodePath::parse("path", "/a").unwrap().parent(), None);
    }
}
