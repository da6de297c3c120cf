//! Detects chroots that are probably typing mistakes.
//!
//! The chroot is everything from the first slash on, and ZooKeeper allows nearly every character in a path. So `zk1/app,zk2/app`
//! means one server with the chroot `/app,zk2/app`. A client that used it would not see the locks of clients that use `/app`.
//!
//! A likely typo is rejected rather than corrected. Other programs may use the mistyped chroot literally, so a correction
//! would let one of them and this client hold the same lock.

use super::secrets::without_credentials;
use super::{LITERAL_CHROOT_SUFFIX, split_server};
use crate::path::ZnodePath;

/// The characters that people and other programs put between servers. The last three are Chinese and Japanese.
pub(super) const SEPARATORS: &str = ",;|\u{ff0c}\u{ff1b}\u{3001}";

pub(super) const QUOTES: &str = "\"'`\u{ab}\u{bb}\u{2018}\u{2019}\u{201c}\u{201d}\u{201e}";

const BRACKETS: [(char, char); 4] = [('(', ')'), ('[', ']'), ('{', '}'), ('<', '>')];

/// A kind of text in a chroot that was probably not meant as part of a node name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChrootTypo {
    Separator,
    Blank,
    Quote,
    Punctuation,
    Settings,
    Variable,
    Port,
}

impl ChrootTypo {
    const fn description(self) -> &'static str {
        match self {
            ChrootTypo::Separator => "a comma or another separator",
            ChrootTypo::Blank => "white space or an invisible character",
            ChrootTypo::Quote => "a quote",
            ChrootTypo::Punctuation => "stray punctuation",
            ChrootTypo::Settings => "settings or a comment, which hosts cannot have",
            ChrootTypo::Variable => "a variable that was not expanded",
            ChrootTypo::Port => "a port",
        }
    }
}

/// Returns a message that explains the likely typo in `chroot` and how to fix it, or `None` if the chroot looks intentional.
/// `listed` is the list of servers that precedes the chroot.
pub(super) fn explain_chroot_typo(listed: &str, chroot: &str) -> Option<String> {
    let has_port = listed.rsplit_once(':').is_some_and(|(_, port)| port.trim().parse::<u16>().is_ok());
    let (at, stray) = chroot.char_indices().find_map(|(at, c)| {
        let stray = classify_character(&chroot[..at], c, &chroot[at + c.len_utf8()..], has_port)?;
        Some((at, stray))
    })?;
    // Show a generic example instead of the user's text if that text may contain a password (it has an "@"), or is so long that
    // it would bury the advice.
    let (right, root) = match chroot.contains('@') || listed.len() + chroot.len() > 500 {
        true => ("zk1:2181,zk2:2181/app".to_owned(), "/...".to_owned()),
        false => {
            (suggest_connect_string(listed, &chroot[..at], &chroot[at..], stray), without_credentials(chroot))
        }
    };
    let mut advice = format!(
        "the chroot has {}; write one chroot after the last server and nothing after it, as in {right:?}",
        stray.description()
    );
    if ZnodePath::parse("chroot", chroot).is_ok() {
        advice += &format!(". If you do mean the root {root:?}, append {LITERAL_CHROOT_SUFFIX:?} to hosts");
    }
    Some(advice)
}

/// Classifies the character `c` of a chroot, given the text around it. Returns `None` if `c` is plausible in a node name.
/// `has_port` is true if the last server before the chroot has a port.
fn classify_character(before: &str, c: char, behind: &str, has_port: bool) -> Option<ChrootTypo> {
    let follows_word = before.ends_with(char::is_alphanumeric);
    let word = behind.split(char::is_whitespace).next().unwrap_or_default();
    let is_unopened = |&(open, close): &(char, char)| c == close && !before.contains(open);
    match c {
        ' ' if follows_word && continues_name(before, word, has_port) => None,
        '\'' | '\u{2019}' if follows_word && behind.starts_with(char::is_alphanumeric) => None,
        _ if SEPARATORS.contains(c) => Some(ChrootTypo::Separator),
        _ if c.is_whitespace() || is_invisible(c) => Some(ChrootTypo::Blank),
        _ if QUOTES.contains(c) => Some(ChrootTypo::Quote),
        '?' | '#' => Some(ChrootTypo::Settings),
        '&' if word.contains('=') => Some(ChrootTypo::Settings),
        '$' if behind.starts_with(|c: char| c.is_ascii_alphabetic() || "{(".contains(c)) => {
            Some(ChrootTypo::Variable)
        }
        '{' if behind.starts_with('{') => Some(ChrootTypo::Variable),
        '{' | '<' | '%' if before.ends_with('/') && is_placeholder(c, behind) => Some(ChrootTypo::Variable),
        ':' | '+' | '&' if is_server_with_root(behind, before) => Some(ChrootTypo::Separator),
        ':' if !has_port && leading_port(behind).is_some() => Some(ChrootTypo::Port),
        '.' | ':' if follows_word && behind.is_empty() => Some(ChrootTypo::Punctuation),
        _ if c == '\\' || BRACKETS.iter().any(is_unopened) => Some(ChrootTypo::Punctuation),
        _ => None,
    }
}

/// Returns whether the node name that starts with `open` and continues in `rest` is a template placeholder, such as `{env}`,
/// `%APP%` or `%s`.
fn is_placeholder(open: char, rest: &str) -> bool {
    let name = rest.split('/').next().unwrap_or_default();
    matches!((open, name.chars().last()), ('{', Some('}')) | ('<', Some('>')) | ('%', Some('%')))
        || (open, name) == ('%', "s")
}

/// Returns whether `text` starts with `host:port` followed by `root`, as when the chroot is repeated after each server.
fn is_server_with_root(text: &str, root: &str) -> bool {
    let server = text.find('/').filter(|at| text[*at..].starts_with(root)).map(|at| &text[..at]);
    server.and_then(|server| server.rsplit_once(':')).is_some_and(|(_, port)| port.parse::<u16>().is_ok())
}

/// Returns whether the `word` after a space continues the node name, as in `/my app`, rather than being a server or an option.
fn continues_name(root: &str, word: &str, has_port: bool) -> bool {
    let host = word.split('/').next().unwrap_or_default();
    // Guess from its shape whether the word is a host name, because servers may be listed without ports.
    let is_domain = host.matches('.').count() > 1 && host.ends_with(char::is_alphabetic);
    let is_host =
        is_domain || !has_port && (host.contains('.') || host.ends_with(|c: char| c.is_ascii_digit()));
    let is_word = word.starts_with(|c: char| c.is_alphanumeric() || c == '(');
    is_word && !is_host && !host.contains([':', '=']) && !word.ends_with(root)
}

/// Returns whether `c` is an invisible character that is easily copied by accident from a web page or a file.
pub(super) fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

/// Returns the number at the start of `text`, if it looks like the port of a server.
fn leading_port(text: &str) -> Option<&str> {
    let word = text.split(|c: char| !c.is_alphanumeric()).next()?;
    word.parse::<u16>().is_ok_and(|port| port >= 1024).then_some(word)
}

/// Returns the connect string that the user probably meant. `root` is the chroot up to the stray character, and `rest` is the
/// remainder, which may name more servers.
fn suggest_connect_string(listed: &str, root: &str, rest: &str, stray: ChrootTypo) -> String {
    let root = root.trim_end_matches('/');
    let more = match stray {
        ChrootTypo::Separator => {
            without_credentials(&[root, ",", rest.trim_start_matches([':', '+', '&'])].concat())
        }
        ChrootTypo::Blank | ChrootTypo::Quote | ChrootTypo::Port => {
            without_credentials(&[root, rest].concat())
        }
        ChrootTypo::Punctuation | ChrootTypo::Settings | ChrootTypo::Variable => String::new(),
    };
    // Remove the repeated chroot to recover the servers: `zk1/app:2181,zk2/app:2181` becomes `zk1:2181,zk2:2181`.
    let more = more.strip_prefix(root).unwrap_or_default().split(['?', '#', '\\']).next().unwrap_or_default();
    let all = without_credentials(listed) + &more.replace(&format!("{root}:"), ":");
    let is_gap =
        |c: char| c.is_whitespace() || is_invisible(c) || SEPARATORS.contains(c) || QUOTES.contains(c);
    let servers: Vec<_> = all.split(is_gap).filter_map(leading_server).collect();
    servers.join(",") + if stray == ChrootTypo::Variable { "/app" } else { root }
}

/// Returns the server that a word begins with, with its scheme.
fn leading_server(word: &str) -> Option<&str> {
    let word = word.trim_matches(['(', ')', '{', '}', '<', '>']);
    let host = word.find("://").map_or(0, |scheme| scheme + "://".len());
    let server = word[host..].split('/').next()?;
    let is_name = server.starts_with(|c: char| c.is_alphanumeric() || c == '[') && !server.contains('=');
    (is_name && split_server(server).is_ok()).then(|| &word[..host + server.len()])
}

#[cfg(test)]
mod tests {
    use crate::error::ErrorCode;
    use crate::session::ConnectString;

    fn root(hosts: &str) -> String {
        ConnectString::parse(hosts, false).unwrap().chroot.unwrap().as_str().to_owned()
    }

    fn refusal(hosts: &str) -> String {
        let error = ConnectString::parse(hosts, false).unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{hosts}");
        assert!(!format!("{error:?}").contains("cret"), "{error:?}");
        error.message().to_owned()
    }

    #[test]
    fn an_odd_root_is_refused_with_the_right_spelling_and_can_still_be_reached() {
        let cases = [
            ("a:1/app,b:2/app", "a:1,b:2/app"),
            ("a:1/app/x, b:2/app/x, [::1]:3/app/x", "a:1,b:2,[::1]:3/app/x"),
            ("a:1/app,b:2", "a:1,b:2/app"),
            ("a/app,b", "a,b/app"),
            ("a:1,b:2/app,c:3/other", "a:1,b:2,c:3/app"),
            ("tcp://a/app,b/app", "tcp://a,b/app"),
            ("a:1/,b:2", "a:1,b:2"),
            ("a:1/app;b:2/app", "a:1,b:2/app"),
            ("a:1/app\u{ff0c}b:2/app", "a:1,b:2/app"),
            ("a:1/app b:2", "a:1,b:2/app"),
            ("a:1/app b/app", "a:1,b/app"),
            ("zk1/app zk2", "zk1,zk2/app"),
            ("a/app:2181", "a:2181/app"),
            ("a/app:2181,b/app:2182", "a:2181,b:2182/app"),
            ("a:1/my app ", "a:1/my app"),
            ("a:1/env=prod,", "a:1/env=prod"),
            ("a:1/ ", "a:1"),
            ("(a:1,b:2/app)", "a:1,b:2/app"),
            ("a:1/${APP}", "a:1/app"),
            ("a:1/$APP", "a:1/app"),
            ("a:1/{env}", "a:1/app"),
            ("a:1/%APP%", "a:1/app"),
            ("a:1/app+b:2/app", "a:1,b:2/app"),
            ("a:1/app zk2.example.com", "a:1,zk2.example.com/app"),
            ("a:1/{{ app }}", "a:1/app"),
        ];
        let ends = [
            " ", "/ ", ",", ";", "\"", "'", "\u{201d}", "\u{a0}", "\u{200b}", "\u{feff}", "\u{2028}", "\\n",
            ".",
        ];
        let settings = ["?", "?timeout=5", "&tls=true", ";tls=true", " # production", " --json"];
        let behind = ends.iter().chain(&settings).map(|end| (format!("a:1/app{end}"), "a:1/app"));
        for (hosts, right) in cases.map(|(hosts, right)| (hosts.to_owned(), right)).into_iter().chain(behind)
        {
            let (message, odd) = (refusal(&hosts), root(&format!("{hosts}/.")));
            assert!(hosts.ends_with(&odd), "{hosts}: {odd}");
            assert!(message.contains(&format!("as in {right:?}")), "{message}");
            assert!(message.contains(&format!("the root {odd:?}")), "{message}");
            assert!(ConnectString::parse(right, false).is_ok(), "{right}");
        }
    }

    #[test]
    fn a_spelling_that_is_no_valid_path_is_not_offered_as_a_root() {
        let message = refusal("a/app/,b/app/");
        assert!(message.ends_with("as in \"a,b/app\""), "{message}");
    }

    #[test]
    fn unusual_names_are_roots() {
        let names = [
            "/my app",
            "/app 2",
            "/app (old)",
            "/o'brien",
            "/r&d",
            "/a:b",
            "/app:2181",
            "/env=prod",
            "/v1.2",
            "/路",
        ];
        for name in names {
            assert_eq!(root(&format!("zk1:2181{name}")), name);
        }
        assert_eq!(root("zk1/my app"), "/my app");
        assert_eq!(root("\"a:1,b:2/app\"/."), "/app\"");
    }

    #[test]
    fn a_secret_behind_the_servers_is_not_shown() {
        let ends = ["?password=s3cret", ";user=a;password=s3,cret", "?password=s3@cret", "?a=b/s3cret"];
        let more = [
            "#s3cret",
            " digest:user:s3cret",
            ",user:s3cret@b:2/app",
            "?auth=x://s3cret/",
            "?password=s3cret\n",
        ];
        for start in ["a", "a:1", "a:1/app", "a:1/app,b:2/app"] {
            for end in ends.iter().chain(if start.contains('/') { &more[..] } else { &[] }) {
                refusal(&format!("{start}{end}"));
            }
        }
        assert!(!refusal("user:12/s3cret@a ").contains("user:12"));
        let message = refusal("a:1/app?password=s3cret");
        assert!(message.contains("\"a:1/app\"") && message.contains("\"/app?password=...\""), "{message}");
    }
}
