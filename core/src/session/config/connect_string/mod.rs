//! The argument `hosts`, checked before anything is sent.
//!
//! zookeeper-client reports an invalid string as a bare "invalid address". It spins forever if TLS is requested but not
//! configured, and it panics at host names for which no certificate can be issued. So it only gets checked strings.

mod pasted;
mod secrets;
mod spelling;

use std::fmt;

use super::tls::is_host_name;
use crate::error::{Error, Result, shorten};
use crate::path::{self, ZnodePath};
use pasted::describe_stray_characters;
use spelling::explain_chroot_typo;

pub(crate) use secrets::without_credentials;

/// A suffix that a user appends to `hosts` to confirm that a chroot which looks like a typo is intended. No valid path ends
/// with it, so it cannot be part of the chroot.
const LITERAL_CHROOT_SUFFIX: &str = "/.";

/// The longest `hosts`: room for the longest chroot and hundreds of servers.
const MAX_BYTES: usize = 16_384;

/// The error text for a server that is listed without TLS although the client uses TLS.
const NOT_ENCRYPTED: &str =
    "is not for TLS, although tls or another server asks for it; use TLS for all servers or for none";

/// A parsed `host:port,host:port/chroot`.
#[derive(Clone, Debug)]
pub(crate) struct ConnectString {
    pub(crate) servers: Vec<Server>,
    /// True if connections are encrypted, to all servers or to none. With a mixture, a password might go to a server over
    /// an unencrypted connection.
    pub(crate) tls: bool,
    /// The node that serves as the root `/` of this client. It is created if it is missing.
    pub(crate) chroot: Option<ZnodePath>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    /// A host name or an IP address, without brackets.
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl ConnectString {
    /// Parses and checks the argument `hosts`. `tls` is true if the caller asked for TLS by the option of that name; the
    /// scheme `tcp+tls://` before every server is the other way to ask for it.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT`, with the server at fault, or with the right spelling of the chroot. It shows no password.
    pub(crate) fn parse(hosts: &str, tls: bool) -> Result<ConnectString> {
        if hosts.len() > MAX_BYTES {
            let problem = format!("must be at most {MAX_BYTES} bytes long, not {}", hosts.len());
            return Err(Error::invalid_argument("hosts", "...", problem));
        }
        if hosts.trim_start().starts_with('<') && hosts.contains("</") {
            let problem = "is XML; write the hosts and ports in it as in \"zk1:2181,zk2:2181/app\"";
            return Err(Error::invalid_argument("hosts", "<...", problem));
        }
        let hosts = &pasted::normalize(hosts);
        let refuse = |problem: &str| Error::invalid_argument("hosts", without_credentials(hosts), problem);
        let literal = hosts.strip_suffix(LITERAL_CHROOT_SUFFIX);
        let (listed, chroot) = split_chroot(literal.unwrap_or(hosts));
        // Limit the length first, because the searches for secrets and misspellings take quadratic time.
        if chroot.is_some_and(|chroot| chroot.trim_end_matches('/').len() > path::MAX_BYTES) {
            let problem = format!("must be at most {} bytes long", path::MAX_BYTES);
            return Err(Error::invalid_argument("hosts (chroot)", "...", problem));
        }
        let parsed = ConnectString::parse_parts(listed, chroot, tls, &refuse);
        let doubtful = chroot.filter(|_| literal.is_none());
        if (parsed.is_err() && hosts.contains('@')) || doubtful.is_some_and(contains_credentials) {
            return Err(refuse("must not contain credentials like user:password@; pass them as auth"));
        }
        // Give advice about the chroot only if the list of servers is valid, because the advice quotes that list as the correct
        // spelling.
        let are_valid = || ConnectString::parse_parts(listed, None, tls, &refuse).is_ok();
        match doubtful.and_then(|chroot| explain_chroot_typo(listed, chroot)) {
            Some(advice) if are_valid() => Err(refuse(&advice)),
            _ => parsed,
        }
    }

    fn parse_parts(
        listed: &str,
        chroot: Option<&str>,
        tls: bool,
        refuse: &dyn Fn(&str) -> Error,
    ) -> Result<ConnectString> {
        if listed.trim().is_empty() {
            return Err(refuse("must name at least one server, for example \"zk1:2181,zk2:2181/app\""));
        }
        let listed: Vec<_> = listed.split(',').map(|server| Scheme::split_off(server.trim())).collect();
        let is_encrypted = |scheme: &Option<Scheme>| scheme.map_or(tls, |scheme| scheme == Scheme::Tls);
        let any_encrypted = tls || listed.iter().any(|(scheme, _)| is_encrypted(scheme));
        // Reject stray characters, such as an unexpanded variable, only if every server has some. Otherwise the client can
        // still connect to the remaining servers.
        let are_all_stray = listed.iter().all(|(_, server)| describe_stray_characters(server).is_some());
        let servers = listed.iter().map(|(scheme, server)| {
            let problem = match parse_server(server, any_encrypted) {
                Ok(_) if are_all_stray => describe_stray_characters(server).unwrap_or_default(),
                Ok(_) if is_encrypted(scheme) != any_encrypted => NOT_ENCRYPTED,
                Ok(server) => return Ok(server),
                Err(problem) => describe_stray_characters(server).unwrap_or(problem),
            };
            Err(refuse(&format!("server {} {problem}", shorten(&without_credentials(server)))))
        });
        let servers = servers.collect::<Result<_>>()?;
        let chroot =
            chroot.map(|path| path.strip_suffix('/').filter(|path| !path.ends_with('/')).unwrap_or(path));
        let parse = |path| ZnodePath::parse_derived("hosts (chroot)", &without_credentials(path), path);
        Ok(ConnectString { servers, tls: any_encrypted, chroot: chroot.map(parse).transpose()? })
    }

    /// Returns a server or one of its addresses in the form that zookeeper-client accepts.
    pub(crate) fn endpoint(&self, address: &str) -> String {
        let scheme = if self.tls { Scheme::Tls } else { Scheme::Plain };
        format!("{}{address}", scheme.prefix())
    }
}

/// Writes the list of servers, for messages.
impl fmt::Display for ConnectString {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers: Vec<String> = self.servers.iter().map(Server::to_string).collect();
        f.write_str(&servers.join(","))
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Server { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// The scheme of a server, as zookeeper-client writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scheme {
    Plain,
    Tls,
}

impl Scheme {
    const fn prefix(self) -> &'static str {
        match self {
            Scheme::Plain => "tcp://",
            Scheme::Tls => "tcp+tls://",
        }
    }

    /// Splits the scheme, if there is one, from the rest of a server.
    fn split_off(server: &str) -> (Option<Scheme>, &str) {
        let prefixes = [
            (Scheme::Plain.prefix(), Some(Scheme::Plain)),
            (Scheme::Tls.prefix(), Some(Scheme::Tls)),
            // The scheme that ClickHouse uses.
            ("secure://", Some(Scheme::Tls)),
            // The schemes that Mesos and Dubbo use. They say nothing about TLS.
            ("zk://", None),
            ("zookeeper://", None),
        ];
        let strip = |(prefix, scheme): (&str, Option<Scheme>)| Some((scheme, server.strip_prefix(prefix)?));
        prefixes.into_iter().find_map(strip).unwrap_or((None, server))
    }
}

/// Returns whether the supposed chroot contains `@` followed by a server. That happens when a password contains a slash:
/// `user:12/34@zk1:2181` parses as the chroot `/34@zk1:2181`. An `@` alone is not enough, because it is valid in node names.
fn contains_credentials(chroot: &str) -> bool {
    let host = chroot.rsplit_once('@').and_then(|(_, rest)| rest.split('/').next());
    host.is_some_and(|host| host.contains([':', ',']))
}

/// Splits the servers from the chroot, at the first slash that does not belong to a scheme.
fn split_chroot(hosts: &str) -> (&str, Option<&str>) {
    let after_schemes = hosts.rfind("://").map_or(0, |at| at + "://".len());
    match hosts[after_schemes..].find('/') {
        None => (hosts, None),
        Some(at) if after_schemes + at + 1 == hosts.len() => (&hosts[..after_schemes + at], None),
        Some(at) => (&hosts[..after_schemes + at], Some(&hosts[after_schemes + at..])),
    }
}

fn parse_server(server: &str, tls: bool) -> Result<Server, &'static str> {
    let (host, port) = split_server(server)?;
    if tls && !is_host_name(host) {
        return Err("has a host that no certificate can be issued for");
    }
    Ok(Server { host: host.to_owned(), port })
}

/// Splits a server into its host and its port.
fn split_server(server: &str) -> Result<(&str, u16), &'static str> {
    const DEFAULT_PORT: u16 = 2181;
    // Reject URL-style settings such as `?password=x`. They would otherwise become part of the host name, and so appear in messages.
    if server.contains('=') && server.contains(['?', '#', ';', '&']) {
        return Err("has settings; pass them as options");
    }
    if server.contains("://") {
        return Err("has a scheme other than tcp:// and tcp+tls://");
    }
    if server.contains('/') {
        return Err("has a \"/\"; write the chroot after the last server");
    }
    let (host, port) = match server.strip_prefix('[') {
        Some(rest) => {
            let (host, port) = rest.split_once(']').ok_or("lacks the closing \"]\"")?;
            (host, port.strip_prefix(':').or(port.is_empty().then_some("")).ok_or("has text behind \"]\"")?)
        }
        None => match server.rsplit_once(':') {
            Some((host, _)) if host.matches(':').count() == 1 && !server.contains("::") => {
                return Err("has more than one port; give only the port for clients");
            }
            Some((host, _)) if host.contains(':') => return Err("needs brackets around its IPv6 address"),
            Some((_, "")) => return Err("has an empty port"),
            Some(pair) => pair,
            None => (server, ""),
        },
    };
    if host.is_empty() {
        return Err("has an empty host");
    }
    if host.len() > 255 {
        return Err("has a host name of more than 255 bytes");
    }
    if host.contains('@') {
        return Err("has an \"@\" in its host");
    }
    if host.chars().any(|c| c.is_whitespace() || c.is_control()) {
        return Err("has white space or a control character in its host");
    }
    match port {
        "" => Ok((host, DEFAULT_PORT)),
        port => match port.parse() {
            Ok(port) if port > 0 => Ok((host, port)),
            _ => Err("has a port that is not a number from 1 to 65535"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    fn endpoints(parsed: &ConnectString) -> String {
        let endpoint = |server: &Server| parsed.endpoint(&server.to_string());
        parsed.servers.iter().map(endpoint).collect::<Vec<_>>().join(",")
    }

    #[test]
    fn parses_servers_and_chroot() {
        let cases = [
            ("zk1", "tcp://zk1:2181", None),
            ("zk1:2182, zk2/app/x", "tcp://zk1:2182,tcp://zk2:2181", Some("/app/x")),
            ("[::1]:2183,127.0.0.1/", "tcp://[::1]:2183,tcp://127.0.0.1:2181", None),
            ("tcp://zk1,zk2/app", "tcp://zk1:2181,tcp://zk2:2181", Some("/app")),
        ];
        for (hosts, servers, chroot) in cases {
            let parsed = ConnectString::parse(hosts, false).unwrap();
            assert_eq!(
                (endpoints(&parsed).as_str(), parsed.chroot.as_ref().map(ZnodePath::as_str)),
                (servers, chroot)
            );
            assert!(!parsed.tls, "{hosts}");
        }
    }

    #[test]
    fn parses_servers_for_tls() {
        let cases = [
            (true, "zk1:2281", "tcp+tls://zk1:2281", None),
            (true, "tcp+tls://zk1:2281,zk2/a", "tcp+tls://zk1:2281,tcp+tls://zk2:2181", Some("/a")),
            (false, "tcp+tls://zk1,tcp+tls://[::1]:1", "tcp+tls://zk1:2181,tcp+tls://[::1]:1", None),
            (false, "tcp+tls://zk_1.example/", "tcp+tls://zk_1.example:2181", None),
        ];
        for (tls, hosts, servers, chroot) in cases {
            let parsed = ConnectString::parse(hosts, tls).unwrap();
            assert_eq!(
                (endpoints(&parsed).as_str(), parsed.chroot.as_ref().map(ZnodePath::as_str)),
                (servers, chroot)
            );
            assert!(parsed.tls, "{hosts}");
        }
    }

    #[test]
    fn errors_name_the_server_at_fault() {
        let cases = [
            (false, "", "at least one server"),
            (false, "zk1,,zk2", "empty host"),
            (false, "zk1:port", "\"zk1:port\""),
            (false, "zk1:0", "65535"),
            (false, "zk1:99999", "65535"),
            (false, "zk1:", "empty port"),
            (false, "::1", "brackets"),
            (false, "[::1", "closing"),
            (false, "zk 1:2181", "white space"),
            (false, "zk1/a//b", "empty component"),
            (false, "http://zk1", "scheme"),
            (false, "zk1/app,tcp://zk2", "after the last server"),
            (false, "tcp+tls://", "empty host"),
            (false, "tcp+tls://zk1,zk2", "\"zk2\" is not for TLS"),
            (false, "tcp+tls://zk1,tcp://zk2", "\"zk2\" is not for TLS"),
            (true, "zk1,tcp://zk2", "\"zk2\" is not for TLS"),
        ];
        for (tls, hosts, reason) in cases {
            let error = ConnectString::parse(hosts, tls).unwrap_err();
            assert_eq!(error.code(), ErrorCode::InvalidArgument, "{hosts}");
            assert!(error.message().contains(reason), "{hosts}: {error}");
        }
    }

    #[test]
    fn credentials_are_refused_and_not_shown() {
        let server = "127.0.0.1:2181";
        let schemes = ["zk://user:s3cret", "tcp://user:s3cret", "tcp+tls://user:s3/cret"];
        let slashes = ["user:s3/cret", "user:/s3cret", "user:12/s3cret", "user/s3cret", "user:12/s3/cret"];
        for before in ["user:s3cret", "s3cret", "a:s3@cret"].iter().chain(&schemes).chain(&slashes) {
            for hosts in [format!("{before}@{server}"), format!("{before}@zk1,{before}@{server}")] {
                let error = ConnectString::parse(&hosts, false).unwrap_err();
                let expected = format!("hosts \"{server}\": must not contain credentials");
                assert!(error.message().starts_with(&expected), "{hosts}: {error}");
                assert!(error.message().ends_with("auth"), "{error}");
                assert!(!format!("{error:?}").contains("s3"), "{error:?}");
            }
        }
        for valid in ["zk1/app@home", "zk1:2181/app@home/a:b"] {
            assert!(ConnectString::parse(valid, false).is_ok(), "{valid}");
        }
    }

    #[cfg(feature = "tls")]
    #[test]
    fn hosts_that_no_certificate_can_be_issued_for_are_refused_with_tls() {
        for host in ["zk-.example", "zk..example", "zk*", "[fe80::1%eth0]", "1.2.3", "zk\u{e4}"] {
            assert!(ConnectString::parse(host, false).is_ok(), "{host}");
            let error = ConnectString::parse(host, true).unwrap_err();
            assert!(error.message().contains("no certificate"), "{host}: {error}");
        }
    }
}
