//! Keeps passwords out of messages. Users sometimes put a password into `hosts`, as they would into a database URL.

/// Stands for text that is left out.
const HIDDEN: &str = "...";

/// Redacts `hosts`, or a part of it, for use in a message. Keeps the text from the last "@" up to the first possible secret.
/// Everything after that is hidden too, because a password may contain any separator, so its end cannot be found.
pub(crate) fn without_credentials(hosts: &str) -> String {
    let (user, rest) = hosts.rsplit_once('@').unwrap_or(("", hosts));
    if find_secret_setting(user).is_some() {
        // Hide everything. The "@" may be inside the secret setting's value, and the text after it would then be secret too.
        return HIDDEN.to_owned();
    }
    match find_secret_setting(rest).into_iter().chain(find_password_after_colon(rest)).min() {
        Some(secret) => [&rest[..secret], HIDDEN].concat(),
        None => rest.to_owned(),
    }
}

/// Returns the offset of the first setting value that may be a secret, as in `?password=...` or `#token`. Timeouts, booleans
/// and node names like `/env=prod` are not treated as secrets.
fn find_secret_setting(text: &str) -> Option<usize> {
    let is_secret = |&(at, sign): &(usize, &str)| {
        let word = first_word(&text[at + 1..]);
        match sign {
            "=" => {
                let is_of_key = |c: char| c.is_alphanumeric() || "_-.".contains(c);
                let is_in_path = text[..at].trim_end_matches(is_of_key).ends_with('/');
                let is_switch = matches!(word, "true" | "false" | "0" | "1");
                let is_timeout = text[..at].to_lowercase().ends_with("timeout")
                    && word.starts_with(|c: char| c.is_ascii_digit());
                !(is_in_path || is_switch || is_timeout)
            }
            _ => !word.is_empty() && !word.trim_end_matches('=').contains('='),
        }
    };
    text.match_indices(['=', '?', '#']).find(is_secret).map(|(at, _)| at + 1)
}

/// Returns the offset of a possible password, as in `zk1/app user:password`. After the first server, any text that follows a
/// colon and is not a port is treated as a password.
fn find_password_after_colon(text: &str) -> Option<usize> {
    let is_of_scheme =
        |at: usize| text[..at].ends_with(":/") || text[..at].ends_with(':') && text[at..].starts_with("//");
    let ends_server = |c: char| c == '/' || c.is_whitespace() || super::spelling::SEPARATORS.contains(c);
    let (server_end, _) = text.match_indices(ends_server).find(|(at, _)| !is_of_scheme(*at))?;
    let is_secret = |at: &usize| {
        let is_in_address = text[..*at].rfind('[') > text[..*at].rfind(']');
        let port = first_word(&text[at + 1..]).split(['/', '?']).next().unwrap_or_default();
        *at > server_end && !is_in_address && !port.is_empty() && port.parse::<u16>().is_err()
    };
    text.match_indices(':').map(|(at, _)| at).find(is_secret).map(|at| at + 1)
}

fn first_word(text: &str) -> &str {
    let is_end = |c: char| c.is_whitespace() || super::spelling::SEPARATORS.contains(c) || "&\"'".contains(c);
    text.split(is_end).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_be_a_secret_is_left_out_with_all_behind_it() {
        let cases = [
            ("user:s3cret@zk1/app", "zk1/app"),
            ("zk1/app?password=s3,cret&timeout=5", "zk1/app?password=..."),
            ("zk1:2181?timeout=5s&tls=true&pin=1234", "zk1:2181?timeout=5s&tls=true&pin=..."),
            ("zk1/app;password=s3@cret", "..."),
            ("user:s3cret@zk1?token=s3cret", "zk1?token=..."),
            ("zk1/app#s3cret", "zk1/app#..."),
            ("zk1/app#c2VjcmV0cw==", "zk1/app#..."),
            ("zk1:2181 digest:user:s3cret", "zk1:2181 digest:..."),
            ("zk1:2181,user:s3cret", "zk1:2181,user:..."),
            ("tcp://zk1:2181/app digest:user:s3cret", "tcp://zk1:2181/app digest:..."),
        ];
        for (hosts, shown) in cases {
            assert_eq!(without_credentials(hosts), shown);
        }
        for hosts in
            ["zk1:port", "tcp://[::1]:1/app,tcp://[fe80::a]:2/app", "zk1/app,zk2:2181 # old", "zk1/a?"]
        {
            assert_eq!(without_credentials(hosts), hosts);
        }
    }
}
