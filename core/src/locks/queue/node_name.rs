//! The contenders of a lock's queue, read from the names in its directory.
//!
//! zkcoord creates names of Curator or of kazoo, as the caller chooses. It reads those of Curator, kazoo, go-zookeeper and the
//! recipes that come with ZooKeeper. `inspect/lookalikes.rs` decides on other names that end in a sequence number.

use uuid::Uuid;
use uuid::fmt::Hyphenated;

use crate::error::{Error, Result};

/// The naming scheme of the nodes that a lock creates. All clients of a path must be able to read each other's names: see
/// docs/locks.md.
///
/// # Examples
/// ```no_run
/// # use zkcoord::Scheme;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// // Excludes kazoo's `Lock` at the same path.
/// let guard = client.mutex("/locks/report").scheme(Scheme::Kazoo).acquire().await?;
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Scheme {
    /// The names of Curator, which go-zookeeper reads too.
    #[default]
    Curator,
    /// The names of kazoo's `Lock`, `ReadLock` and `WriteLock`.
    Kazoo,
}

impl Scheme {
    /// Returns the scheme with this name: `curator` or `kazoo`.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` for any other name.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::Scheme;
    ///
    /// assert_eq!(Scheme::from_name("kazoo").unwrap(), Scheme::Kazoo);
    /// assert!(Scheme::from_name("etcd").is_err());
    /// ```
    pub fn from_name(name: &str) -> Result<Scheme> {
        match name {
            "curator" => Ok(Scheme::Curator),
            "kazoo" => Ok(Scheme::Kazoo),
            _ => Err(Error::invalid_argument("scheme", name, "must be \"curator\" or \"kazoo\"")),
        }
    }
}

/// The library that created a contender's node, as far as the node's name tells.
///
/// # Examples
/// ```no_run
/// # use zkcoord::Library;
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let queue = client.mutex("/locks/report").inspect().await?;
/// let foreign = queue.iter().filter(|contender| contender.library != Library::Zkcoord).count();
/// println!("{foreign} contenders use another library");
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Library {
    /// zkcoord, in any language.
    Zkcoord,
    /// Apache Curator, Java.
    Curator,
    /// kazoo, Python.
    Kazoo,
    /// go-zookeeper.
    GoZookeeper,
    /// The lock recipe in C or Java that comes with ZooKeeper.
    ZooKeeperRecipe,
    /// Another library, or a program, whose names end in a sequence number.
    Other,
}

impl Library {
    /// Returns the library's name, the same in every language: `zkcoord`, `curator`, `kazoo`, `go-zookeeper`,
    /// `zookeeper-recipe` or `other`.
    ///
    /// # Examples
    /// ```
    /// assert_eq!(zkcoord::Library::GoZookeeper.name(), "go-zookeeper");
    /// ```
    pub const fn name(self) -> &'static str {
        match self {
            Library::Zkcoord => "zkcoord",
            Library::Curator => "curator",
            Library::Kazoo => "kazoo",
            Library::GoZookeeper => "go-zookeeper",
            Library::ZooKeeperRecipe => "zookeeper-recipe",
            Library::Other => "other",
        }
    }
}

/// The kind of lock that a contender asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    /// A mutex: excludes all others.
    Mutex,
    /// A read lock: excludes all but other readers.
    Read,
    /// A write lock: excludes all others.
    Write,
    /// The mutex of an election.
    Election,
    /// The mutex of a miss guard's key, for the load.
    Load,
}

impl Kind {
    /// Returns the 14th hex digit of the uuid in a node's name. It tells people and tools what a lock is for when the names are
    /// otherwise alike. No library's locking depends on it.
    const fn purpose_digit(self) -> u8 {
        match self {
            Kind::Mutex | Kind::Read => 0,
            Kind::Election => 1,
            Kind::Write => 2,
            Kind::Load => 3,
        }
    }
}

/// Returns the name of a contender's node, up to its number. The name is unique, and other libraries of the scheme can read it.
///
/// kazoo's own names start with the uuid. Those of zkcoord start with `_c_` in that scheme too, for two reasons. go-zookeeper
/// takes the uuid out of such a name without a panic. And the name sorts behind Curator's digits: otherwise a Curator client
/// that shares the path by mistake could wait for a younger node of zkcoord while zkcoord waits for Curator's.
pub(crate) fn prefix(uuid: Uuid, scheme: Scheme, kind: Kind) -> String {
    let mut bytes = uuid.into_bytes();
    bytes[6] = bytes[6] & 0xf0 | kind.purpose_digit();
    let uuid = Uuid::from_bytes(bytes);
    let mut digits = Uuid::encode_buffer();
    let uuid: &str = match scheme {
        Scheme::Curator => uuid.hyphenated().encode_lower(&mut digits),
        Scheme::Kazoo => uuid.simple().encode_lower(&mut digits),
    };
    let suffix = match (scheme, kind) {
        (Scheme::Curator, Kind::Read) => "-__READ__",
        (Scheme::Curator, Kind::Write) => "-__WRIT__",
        (Scheme::Curator, _) => "-lock-",
        (Scheme::Kazoo, Kind::Read) => "__rlock__",
        (Scheme::Kazoo, _) => "__lock__",
    };
    ["_c_", uuid, suffix].concat()
}

/// Returns the name of a node at a semaphore's gate, up to its number. It is that of a mutex, with the number of `permits` that its
/// caller wants, and the caller's `total`, behind the uuid. Curator sorts by what follows `lock-`.
pub(crate) fn gate_prefix(uuid: Uuid, permits: usize, total: usize) -> String {
    let mut name = prefix(uuid, Scheme::Curator, Kind::Mutex);
    name.insert_str(name.len() - "lock-".len(), &format!("{permits}of{total}-"));
    name
}

/// Returns the name of the read lock's node to which the write lock's node `write` is downgraded, as its prefix and its number.
/// Returns `None` if `write` is not the node of a write lock.
pub(crate) fn downgraded_name(uuid: Uuid, write: &str) -> Option<(String, &str)> {
    let name = ContenderName::parse(write).filter(ContenderName::may_be_downgraded)?;
    let scheme = if name.suffix == KindSuffix::CuratorWrite { Scheme::Curator } else { Scheme::Kazoo };
    Some((prefix(uuid, scheme, Kind::Read), &write[write.len() - SEQUENCE_DIGITS..]))
}

/// The length of the part of a contender's name that all names of one client share: `_c_` and the start of the uuid, which
/// counts up from a random number (`util/uuids.rs`).
const CLIENT_PREFIX_LEN: usize = 15;

/// Returns whether the nodes with these names belong to one client of zkcoord.
pub(crate) fn belong_to_same_client(one: &str, other: &str) -> bool {
    one.starts_with("_c_") && one.get(..CLIENT_PREFIX_LEN).is_some_and(|client| other.starts_with(client))
}

/// The number of digits in a sequence number: the server formats it as `%010d`.
const SEQUENCE_DIGITS: usize = 10;

/// The name of a child of a lock directory that takes part in the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ContenderName<'a> {
    pub(crate) name: &'a str,
    /// The position in the queue, assigned by the server.
    pub(crate) sequence: i32,
    pub(crate) suffix: KindSuffix,
}

/// The text before the sequence number, which tells the recipe that created the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KindSuffix {
    /// `lock-`: the mutexes of Curator, go-zookeeper and zkcoord.
    Lock,
    /// `__lock__`: kazoo's lock and its write lock.
    KazooLock,
    /// `__rlock__`: kazoo's read lock.
    KazooRead,
    /// `__READ__`: Curator's read lock.
    CuratorRead,
    /// `__WRIT__`: Curator's write lock.
    CuratorWrite,
    /// `-`: the recipes in C and Java that come with ZooKeeper.
    Dash,
}

impl KindSuffix {
    const ALL: [(&'static str, KindSuffix); 6] = [
        ("lock-", KindSuffix::Lock),
        ("__lock__", KindSuffix::KazooLock),
        ("__rlock__", KindSuffix::KazooRead),
        ("__READ__", KindSuffix::CuratorRead),
        ("__WRIT__", KindSuffix::CuratorWrite),
        ("-", KindSuffix::Dash),
    ];

    fn at_end_of(text: &str) -> Option<KindSuffix> {
        KindSuffix::ALL.iter().find(|(suffix, _)| text.ends_with(suffix)).map(|(_, suffix)| *suffix)
    }
}

impl<'a> ContenderName<'a> {
    /// Parses a child's name. Returns `None` if it is not the name of a contender.
    pub(crate) fn parse(name: &'a str) -> Option<ContenderName<'a>> {
        let count = name.bytes().rev().take_while(u8::is_ascii_digit).count();
        let (head, digits) = name.split_at(name.len() - count);
        // The server formats the number as `%010d`: ten digits, or, once it has overflowed, a minus and nine or ten.
        let negative = head
            .strip_suffix('-')
            .and_then(KindSuffix::at_end_of)
            .filter(|_| (9..=10).contains(&digits.len()));
        let (suffix, sign) = match negative {
            Some(suffix) => (suffix, -1),
            None => (KindSuffix::at_end_of(head).filter(|_| digits.len() == SEQUENCE_DIGITS)?, 1),
        };
        let sequence = i32::try_from(sign * digits.parse::<i64>().ok()?).ok()?;
        Some(ContenderName { name, sequence, suffix })
    }

    /// Returns whether the name is that of a known lock recipe. A trailing sequence number is not enough, because other nodes,
    /// such as queued messages, have one too.
    pub(crate) fn is_known(&self) -> bool {
        if self.name.starts_with("_c_") {
            return true;
        }
        let head = self.name.trim_end_matches(|c: char| c.is_ascii_digit()).trim_end_matches('-');
        let is_session = |id: &str| id.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        match self.suffix {
            KindSuffix::Lock => head == "lock" || head.ends_with("-lock"),
            KindSuffix::Dash => head.strip_prefix("x-").is_some_and(is_session),
            _ => true,
        }
    }

    /// Returns whether the node is a candidate of Curator's `LeaderLatch`.
    pub(crate) fn is_leader_latch(&self) -> bool {
        self.name.contains("-latch-")
    }

    /// Returns whether the node may be a write lock that its owner can downgrade, by creating a read lock with the same number.
    /// Curator (from 5.5) and zkcoord do that. In kazoo's scheme, zkcoord's mutexes count too, because they are named like its
    /// write locks.
    pub(super) fn may_be_downgraded(&self) -> bool {
        match self.suffix {
            KindSuffix::CuratorWrite => true,
            KindSuffix::KazooLock => self.library() == Library::Zkcoord,
            _ => false,
        }
    }

    /// Returns whether one of the two contenders is a write lock and the other is the read lock that it was downgraded to. Such a
    /// pair shares a sequence number.
    pub(crate) fn shares_position_with(&self, other: &ContenderName<'_>) -> bool {
        let follows = |read: &ContenderName<'_>, write: &ContenderName<'_>| {
            read.kind() == Kind::Read && write.may_be_downgraded()
        };
        self.sequence == other.sequence && (follows(self, other) || follows(other, self))
    }

    /// Returns the kind of lock that the contender asks for, as far as its name tells.
    pub(crate) fn kind(&self) -> Kind {
        match self.suffix {
            KindSuffix::KazooRead | KindSuffix::CuratorRead => Kind::Read,
            KindSuffix::CuratorWrite => Kind::Write,
            _ => Kind::Mutex,
        }
    }

    /// Returns what the lock is for, as far as its name tells. Only zkcoord's names distinguish more than [`kind`](Self::kind).
    pub(crate) fn purpose(&self) -> Kind {
        match self.version_and_purpose_digits() {
            [b'8', b'1'] => Kind::Election,
            [b'8', b'2'] => Kind::Write,
            [b'8', b'3'] => Kind::Load,
            _ => self.kind(),
        }
    }

    /// Returns the version of the name's uuid, which is its 13th digit, and the digit behind it.
    fn version_and_purpose_digits(&self) -> [u8; 2] {
        let uuid = self.uuid().as_bytes();
        // In a hyphenated uuid, two dashes precede the 13th digit, which moves it from index 12 to 14.
        let version = if uuid.get(8) == Some(&b'-') { 14 } else { 12 };
        uuid.get(version..).and_then(|rest| rest.first_chunk()).copied().unwrap_or_default()
    }

    fn uuid(&self) -> &'a str {
        self.name.strip_prefix("_c_").unwrap_or("")
    }

    /// Returns the library that created the node.
    pub(crate) fn library(&self) -> Library {
        let uuid = self.uuid();
        let dashed = uuid.as_bytes().get(8) == Some(&b'-');
        match self.suffix {
            _ if self.version_and_purpose_digits()[0] == b'8' => Library::Zkcoord,
            KindSuffix::Lock if dashed => Library::Curator,
            KindSuffix::Lock if !uuid.is_empty() => Library::GoZookeeper,
            KindSuffix::CuratorRead | KindSuffix::CuratorWrite => Library::Curator,
            KindSuffix::KazooLock | KindSuffix::KazooRead => Library::Kazoo,
            KindSuffix::Dash if self.name.starts_with("x-") => Library::ZooKeeperRecipe,
            _ => Library::Other,
        }
    }

    /// Returns how many permits a caller with this `total` must leave for a contender at a semaphore's gate in order to pass it.
    /// Returns `None` if it may not pass, because the name states another total or none. A smaller total would otherwise starve.
    ///
    /// zkcoord 0.3 states only its permits, and its total is the stored one. Set `is_stored` if that equals `total`.
    pub(crate) fn permits(&self, total: usize, is_stored: bool) -> Option<usize> {
        match (self.library(), self.permits_of_total()) {
            (_, Some((permits, its_total))) => (its_total == total).then_some(permits),
            (Library::Curator, _) if self.statement()?.is_empty() => Some(1),
            (Library::Zkcoord, _) if is_stored => self.statement()?.strip_prefix('-')?.parse().ok(),
            _ => None,
        }
    }

    /// Returns the permits that a contender at a semaphore's gate wants, and its total, if its name states both.
    pub(crate) fn permits_of_total(&self) -> Option<(usize, usize)> {
        let (permits, total) = self.statement()?.strip_prefix('-')?.split_once("of")?;
        Some((permits.parse().ok()?, total.parse().ok()?))
    }

    fn statement(&self) -> Option<&'a str> {
        Some(self.uuid().get(Hyphenated::LENGTH..)?.split_once("-lock-")?.0)
    }

    /// Returns whether this contender blocks a later contender of the given kind.
    pub(super) fn excludes(&self, kind: Kind) -> bool {
        kind != Kind::Read || self.kind() != Kind::Read
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::uuids::Uuids;

    fn uuid() -> Uuid {
        Uuids::default().next()
    }

    #[test]
    fn names_of_all_libraries_are_parsed() {
        let cases = [
            ("_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lock-0000000007", 7),
            ("_c_0123456789abcdef0123456789abcdef-lock-0000000008", 8),
            ("0123456789abcdef0123456789abcdef__lock__0000000009", 9),
            ("0123456789abcdef0123456789abcdef__rlock__0000000010", 10),
            ("_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-__READ__0000000011", 11),
            ("_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-__WRIT__0000000012", 12),
            ("x-0000018f00000001-0000000013", 13),
            ("lock-2147483647", i32::MAX),
            ("lock--2147483648", i32::MIN),
            ("lock--999999999", -999_999_999),
            ("a__lock__-2147483648", i32::MIN),
        ];
        for (name, sequence) in cases {
            assert_eq!(ContenderName::parse(name).map(|it| it.sequence), Some(sequence), "{name}");
        }
    }

    #[test]
    fn the_library_is_told_from_the_name() {
        let cases = [
            ("_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lock-0000000007", Library::Curator),
            ("_c_6b2ff3c8-0a5b-8f4c-9d39-0b1f0d1e2a3b-lock-0000000007", Library::Zkcoord),
            ("_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-__READ__0000000007", Library::Curator),
            ("_c_0123456789ab4def0123456789abcdef-lock-0000000008", Library::GoZookeeper),
            ("0123456789ab4def0123456789abcdef__lock__0000000009", Library::Kazoo),
            ("x-0000018f00000001-0000000013", Library::ZooKeeperRecipe),
            ("lock-0000000014", Library::Other),
        ];
        for (name, library) in cases {
            assert_eq!(ContenderName::parse(name).unwrap().library(), library, "{name}");
        }
    }

    #[test]
    fn other_children_are_not_parsed() {
        for name in
            ["", "config", "0", "0000000001", "lock-1", "lock-00000000012", "lock-9999999999", "lease_holder"]
        {
            assert_eq!(ContenderName::parse(name), None, "{name}");
        }
        assert_eq!(ContenderName::parse("_zkcoord-why-0000000007-lock-999999999"), None);
    }

    #[test]
    fn own_names_are_parsed_with_their_kind_and_library() {
        for scheme in [Scheme::Curator, Scheme::Kazoo] {
            for kind in [Kind::Mutex, Kind::Read, Kind::Write, Kind::Election, Kind::Load] {
                let name = format!("{}0000000042", prefix(uuid(), scheme, kind));
                let contender = ContenderName::parse(&name).unwrap();
                assert_eq!(contender.purpose(), kind, "{name}");
                assert_eq!(
                    (contender.sequence, contender.kind() == Kind::Read),
                    (42, kind == Kind::Read),
                    "{name}"
                );
                assert_eq!(contender.library(), Library::Zkcoord, "{name}");
                // go-zookeeper takes the uuid from these bytes of a name that starts with `_c_`.
                assert!(name.starts_with("_c_") && name.len() >= 35, "{name}");
            }
        }
    }

    #[test]
    fn a_name_at_a_gate_tells_its_permits() {
        let cases = [
            (gate_prefix(uuid(), 1, 600), Some(1)),
            (gate_prefix(uuid(), 1, 5), None),
            ("_c_6b2ff3c8-0a5b-8f4c-9d39-000000000003-1-lock-".into(), None),
            (gate_prefix(uuid(), 500, 600), Some(500)),
            (prefix(uuid(), Scheme::Curator, Kind::Mutex), None),
            ("_c_6b2ff3c8-0a5b-8f4c-9d39-000000000003-lock-".into(), None),
            ("_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lock-".into(), Some(1)),
            ("_c_0123456789ab4def0123456789abcdef-lock-".into(), None),
            ("lock-".into(), None),
        ];
        for (prefix, permits) in cases {
            assert_eq!(
                ContenderName::parse(&format!("{prefix}0000000007")).unwrap().permits(600, false),
                permits,
                "{prefix}"
            );
        }
    }

    #[test]
    fn a_downgrade_has_the_number_of_the_write_lock() {
        for (scheme, suffix) in [(Scheme::Curator, "-__READ__"), (Scheme::Kazoo, "__rlock__")] {
            let write = format!("{}0000000012", prefix(uuid(), scheme, Kind::Write));
            let (read, number) = downgraded_name(uuid(), &write).unwrap();
            let read = format!("{read}{number}");
            assert!(read.ends_with(&format!("{suffix}0000000012")), "{read}");
            let [read, write] = [&read, &write].map(|name| ContenderName::parse(name).unwrap());
            assert!(read.shares_position_with(&write) && write.shares_position_with(&read));
            assert!(!write.shares_position_with(&write) && read.library() == Library::Zkcoord);
        }
        for other in ["a-lock-0000000012", "a-__READ__0000000012", "0123456789ab4def__lock__0000000009"] {
            assert_eq!(downgraded_name(uuid(), other), None, "{other}");
        }
    }
}
