//! Normalizes a list of servers that was pasted from another program's configuration, or read from a file.
//!
//! If a client could connect with the string as it is, normalizing must not change its chroot (`spelling.rs` explains why).

use super::spelling::{QUOTES, SEPARATORS, is_invisible};
use super::{Scheme, split_chroot, split_server};

/// Rewrites `hosts` into the form `host:port,host:port/chroot`. Ambiguous parts are left unchanged.
pub(super) fn normalize(hosts: &str) -> String {
    let line = without_line_end(strip_setting_name(hosts.trim_start_matches(is_blank)));
    let line = unquoted(line.trim_end()).unwrap_or(line);
    let (listed, chroot) = line.split_at(split_chroot(line).0.len());
    let listed = listed.replace("\\:", ":").replace('\u{ff1a}', ":");
    // Dubbo lists all servers but the first as a setting.
    let listed = listed.replacen("?backup=", ",", 1);
    let listed = without_brackets(listed.trim_matches(is_blank));
    if let Some(servers) = expand_hbase_cluster_key(listed).filter(|_| !chroot.is_empty()) {
        return servers + chroot;
    }
    let listed = listed.strip_suffix(|c| SEPARATORS.contains(c)).unwrap_or(listed);
    listed.split(',').flat_map(split_servers).collect::<Vec<_>>().join(",") + chroot
}

/// Describes the characters in `server` that do not belong in an address, if any. The text follows the server's name in a message.
pub(super) fn describe_stray_characters(server: &str) -> Option<&'static str> {
    if server.starts_with("server.") && server.contains('=') {
        Some("is a line of zoo.cfg; write the host with its clientPort, as in \"zk1:2181\"")
    } else if server.contains('=') {
        Some("has settings; pass them as options")
    } else if server.contains(['$', '{', '<']) || server.starts_with('%') {
        Some("has a variable that was not expanded")
    } else if server.contains(|c| QUOTES.contains(c)) {
        Some("has a quote; leave the quotes out")
    } else if server.contains(char::is_whitespace) {
        Some("has white space; separate servers by commas, and a port by a colon")
    } else if server.contains(|c| SEPARATORS.contains(c)) {
        Some("has an unknown separator; separate servers by commas")
    } else {
        None
    }
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() || is_invisible(c)
}

/// Removes the name of a setting, such as Kafka's `zookeeper.connect=`, Solr's `ZK_HOST=` or `hbase.zookeeper.quorum=`.
fn strip_setting_name(text: &str) -> &str {
    let Some((name, value)) = text.split_once('=') else { return text };
    let name = name.trim_end().to_ascii_lowercase();
    let is_setting = name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        && ["zk", "zookeeper"].iter().any(|part| name.contains(part))
        && ["connect", "quorum", "host", "hosts"].iter().any(|end| name.ends_with(end));
    if is_setting { value.trim_start() } else { text }
}

/// Removes a trailing line break. Spaces before the line break are kept, because a node name may end with a space.
fn without_line_end(text: &str) -> &str {
    let end = text.trim_end().len();
    text[end..].find(char::is_control).map_or(text, |at| &text[..end + at])
}

/// Returns `text` without its enclosing quotes, or `None` if it is not quoted or contains further quotes.
fn unquoted(text: &str) -> Option<&str> {
    let is_quote = |c| QUOTES.contains(c);
    text.strip_prefix(is_quote)?.strip_suffix(is_quote).filter(|inner| !inner.contains(is_quote))
}

/// Removes the brackets of a list in JSON, YAML or Python, but not those of IPv6 addresses.
fn without_brackets(listed: &str) -> &str {
    let is_list = |inner: &&str| {
        inner.trim_start().starts_with(['"', '\'']) || inner.contains(',') && !inner.contains(['[', ']'])
    };
    listed.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).filter(is_list).unwrap_or(listed)
}

/// Expands an HBase cluster key such as `zk1,zk2:2181:/hbase` into a list of servers. The final port is the default for all of them.
fn expand_hbase_cluster_key(listed: &str) -> Option<String> {
    let (servers, port) = listed.strip_suffix(':')?.rsplit_once(':')?;
    port.parse::<u16>().ok()?;
    let with_port =
        |server: &str| if has_port(server) { server.to_owned() } else { format!("{server}:{port}") };
    Some(servers.split(',').map(with_port).collect::<Vec<_>>().join(","))
}

/// Splits one comma-separated item further, at spaces and other separators. The item is split only if every part has a port, so
/// that `zk1 2181` is not read as two servers.
fn split_servers(text: &str) -> Vec<&str> {
    let text = text.trim_matches(is_blank);
    let text = unquoted(text).unwrap_or(text);
    let words = text.split(|c| is_blank(c) || SEPARATORS.contains(c)).filter(|word| !word.is_empty());
    let words: Vec<_> = words.collect();
    if !words.is_empty() && words.iter().all(|word| has_port(word)) { words } else { vec![text] }
}

fn has_port(server: &str) -> bool {
    let (_, server) = Scheme::split_off(server);
    let is_server = split_server(server).is_ok() && describe_stray_characters(server).is_none();
    is_server && server.contains(':') && !server.ends_with(']')
}

#[cfg(test)]
mod tests {
    use crate::error::ErrorCode;
    use crate::session::ConnectString;

    #[test]
    fn what_is_unambiguous_is_read() {
        let cases = [
            ("a:1,b:2,", "a:1,b:2"),
            ("a:1,b:2,/app", "a:1,b:2/app"),
            (" a:1 , b:2 ", "a:1,b:2"),
            ("a:1,\n  b:2\n", "a:1,b:2"),
            ("a:1/app/", "a:1/app"),
            ("a:1/app\n", "a:1/app"),
            ("a:1/app\r", "a:1/app"),
            ("a:1/app/\r\n", "a:1/app"),
            ("a:1/app\t\n  ", "a:1/app"),
            ("a:1/\n", "a:1"),
            ("\u{feff}a:1/app\r\n", "a:1/app"),
            ("a:1\u{200b},\u{a0}b:2", "a:1,b:2"),
            ("a:1;b:2;", "a:1,b:2"),
            ("a:1; b:2/app", "a:1,b:2/app"),
            ("a:1 b:2", "a:1,b:2"),
            ("a:1\r\nb:2\r\n", "a:1,b:2"),
            ("a:1|[::1]:2", "a:1,[::1]:2"),
            ("a\u{ff1a}1\u{ff0c}b\u{ff1a}2", "a:1,b:2"),
            ("\"a:1,b:2\"", "a:1,b:2"),
            ("'a:1/app'\n", "a:1/app"),
            ("\u{201c}a:1\u{201d}", "a:1"),
            ("\"a:1\",\"b:2\"", "a:1,b:2"),
            ("[\"a:1\", \"[::1]:2\"]", "a:1,[::1]:2"),
            ("['a:1']", "a:1"),
            ("[a:1, b:2]", "a:1,b:2"),
            ("[::1],[::2]", "[::1]:2181,[::2]:2181"),
            // Kafka, also as Java saves properties.
            ("zookeeper.connect=a:1,b:2/kafka", "a:1,b:2/kafka"),
            ("zookeeper.connect = a\\:1,b\\:2/kafka\n", "a:1,b:2/kafka"),
            // HBase.
            ("hbase.zookeeper.quorum=a,b", "a:2181,b:2181"),
            ("a,b,c:2182:/hbase", "a:2182,b:2182,c:2182/hbase"),
            ("a:1,b:2:/hbase", "a:1,b:2/hbase"),
            ("a:1,b:2:3:/hbase", "a:1,b:2/hbase"),
            // Solr.
            ("-DzkHost=a:1,b:2/solr", "a:1,b:2/solr"),
            ("ZK_HOST=\"a:1,b:2\"", "a:1,b:2"),
            ("ZK_HOST=\"a:1,b:2/solr\"\n", "a:1,b:2/solr"),
            ("\"a:1,b:2/\"", "a:1,b:2"),
            // Mesos and Dubbo.
            ("zookeeper://a:1?backup=b:2,c:3", "a:1,b:2,c:3"),
            ("zk://a:1,b:2/mesos", "a:1,b:2/mesos"),
            ("zookeeper://a:1", "a:1"),
            // An unexpanded variable is tolerated as long as another server is valid.
            ("${A}:1,b:2", "${A}:1,b:2"),
        ];
        for (hosts, expected) in cases {
            let parsed =
                ConnectString::parse(hosts, false).unwrap_or_else(|error| panic!("{hosts:?}: {error}"));
            let chroot = parsed.chroot.as_ref().map_or("", |chroot| chroot.as_str());
            assert_eq!((format!("{parsed}{chroot}").as_str(), parsed.tls), (expected, false), "{hosts:?}");
        }
        assert!(ConnectString::parse("secure://a:1,secure://b:2", false).unwrap().tls, "of ClickHouse");
    }

    #[test]
    fn the_rest_is_refused_with_its_cause() {
        let cases = [
            ("\n", "at least one server"),
            ("\"\"", "at least one server"),
            ("a:1,,b:2", "empty host"),
            ("a;b", "commas"),
            ("a:1;b", "commas"),
            ("a b", "commas"),
            ("a 2181", "a port by a colon"),
            ("\"a:1", "quote"),
            ("a:1\"", "quote"),
            ("${ZK_HOSTS}", "not expanded"),
            ("a:$PORT", "not expanded"),
            ("{{ hosts }}", "not expanded"),
            ("%ZK%", "not expanded"),
            ("server.1=a:2888:3888;2181", "clientPort"),
            ("a:2888:3888", "more than one port"),
            ("<node><host>a</host><port>1</port></node>", "XML"),
            ("zookeeper://a:1?backup=b:2&password=s3cret", "settings"),
            ("password=s3cret", "settings"),
            ("a:1/app//", "empty component"),
        ];
        for (hosts, cause) in cases {
            let error = ConnectString::parse(hosts, false).expect_err(hosts);
            assert_eq!(error.code(), ErrorCode::InvalidArgument, "{hosts:?}");
            assert!(error.message().contains(cause), "{hosts:?}: {error}");
            assert!(!format!("{error:?}").contains("s3cret"), "{error:?}");
        }
    }
}
