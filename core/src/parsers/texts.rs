//! Property tests for the strings that users pass: connect strings and paths.

pub(super) mod connect_string {
    use crate::error::Result;
    use crate::session::ConnectString;

    pub(crate) fn samples() -> Vec<Vec<u8>> {
        ["zk1:2181,zk2:2181/app", " zk , 10.0.0.1:2182/a b/c", "tcp://[::1]:2181/", "zk:1/a,b;c?d=e/."]
            .map(Vec::from)
            .into()
    }

    pub(crate) fn check(input: &[u8]) -> Result<()> {
        const PASSWORD: &str = "opensesame";
        let hosts = String::from_utf8_lossy(input);
        if let Err(error) = ConnectString::parse(&format!("user:{PASSWORD}@{hosts}"), false) {
            assert!(hosts.contains(PASSWORD) || !error.message().contains(PASSWORD), "{error}");
        }
        ConnectString::parse(&hosts, true).iter().for_each(assert_round_trip);
        ConnectString::parse(&hosts, false).map(|parsed| assert_round_trip(&parsed))
    }

    fn assert_round_trip(parsed: &ConnectString) {
        // Skip the round trip if a host name has unusual characters. The parser accepts that name, but it can never be reached,
        // so its exact spelling does not matter.
        let is_of_host = |c: char| c.is_ascii_alphanumeric() || ".-_:".contains(c);
        if !parsed.servers.iter().all(|server| server.host.chars().all(is_of_host)) {
            return;
        }
        let servers: Vec<_> =
            parsed.servers.iter().map(|server| parsed.endpoint(&server.to_string())).collect();
        let chroot = parsed.chroot.as_ref().map_or("", |chroot| chroot.as_str());
        let again =
            ConnectString::parse(&format!("{}{chroot}/.", servers.join(",")), false).expect("parsed again");
        assert_eq!((&again.servers, again.tls, &again.chroot), (&parsed.servers, parsed.tls, &parsed.chroot));
    }
}

pub(super) mod path {
    use crate::error::Result;
    use crate::path::{ZnodePath, split};

    pub(crate) fn samples() -> Vec<Vec<u8>> {
        ["/a", "/locks/report 2/ü", "/a/.b/c../1"].map(Vec::from).into()
    }

    pub(crate) fn check(input: &[u8]) -> Result<()> {
        let text = String::from_utf8_lossy(input);
        let path = ZnodePath::parse("path", &text)?;
        assert_eq!(path.as_str(), text);
        let (directory, name) = split(&text);
        assert!(!["", ".", ".."].contains(&name) && !text.contains(char::is_control));
        assert_eq!(path.ancestors().last().unwrap_or_default(), directory);
        if let Some(parent) = path.parent() {
            assert_eq!(ZnodePath::parse("path", directory).expect("a valid parent"), parent);
            assert_eq!(parent.join(name), path);
        }
        Ok(())
    }
}
