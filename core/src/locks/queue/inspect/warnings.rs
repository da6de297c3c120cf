//! Warnings of mixes of libraries that do not exclude each other on one path, and of numbers that run out.

use crate::locks::queue::node_name::{ContenderName, KindSuffix, Library};

/// The sequence number from which a directory is reported to run out of numbers.
const NEARLY_EXHAUSTED: i32 = i32::MAX - 1_000_000;

/// Returns the problems of a queue that its contenders' names show, each with the advice to solve it.
pub(super) fn warnings(contenders: &[ContenderName<'_>], other_children: usize) -> Vec<String> {
    const KAZOO: &[KindSuffix] = &[KindSuffix::KazooLock, KindSuffix::KazooRead];
    const CURATOR_RW: &[KindSuffix] = &[KindSuffix::CuratorRead, KindSuffix::CuratorWrite];
    let has =
        |suffixes: &[KindSuffix]| contenders.iter().any(|contender| suffixes.contains(&contender.suffix));
    let (plain, kazoo_names, rw_names) = (has(&[KindSuffix::Lock]), has(KAZOO), has(CURATOR_RW));
    // Check which library created each node, not just its suffix. zkcoord waits for every known name, so only the other libraries
    // can overlook a contender.
    let by = |library, suffixes: &[KindSuffix]| {
        contenders
            .iter()
            .any(|contender| contender.library() == library && suffixes.contains(&contender.suffix))
    };
    let curator_mutex = by(Library::Curator, &[KindSuffix::Lock]);
    let (curator_rw, kazoo) = (by(Library::Curator, CURATOR_RW), by(Library::Kazoo, KAZOO));
    let mut warnings = Vec::new();
    let mut warn = |applies: bool, text: &str| {
        if applies {
            warnings.push(text.to_owned());
        }
    };
    warn(
        curator_mutex && kazoo_names,
        "Curator's mutex and kazoo's Lock do not see each other here (\"-lock-\" and \"__lock__\"): both can hold at once. Give \
         them different paths, or use Curator's names throughout: the scheme \"curator\" here, and in kazoo a subclass of Lock with \
         _NODE_NAME = \"-lock-\" and _EXCLUDE_NAMES = [\"-lock-\"]",
    );
    warn(
        kazoo && plain && !curator_mutex,
        "kazoo's Lock waits for nodes named \"-lock-\" only if it is made with extra_lock_patterns=[\"-lock-\"], which \
         cannot be seen in its nodes; otherwise both can hold at once. Make sure that it is, or use the scheme \"kazoo\" everywhere on this path",
    );
    warn(
        (curator_mutex && rw_names) || (curator_rw && plain),
        "Curator's InterProcessMutex and InterProcessReadWriteLock do not see each other: both can hold at once. Give them \
         different paths",
    );
    warn(
        (curator_rw && kazoo_names) || (kazoo && rw_names),
        "Curator's read/write lock and kazoo's locks do not see each other here: both can hold at once. Give them different \
         paths",
    );
    warn(
        has(&[KindSuffix::Dash]) && (curator_mutex || curator_rw || kazoo),
        "Curator and kazoo do not wait for nodes named like those of ZooKeeper's own recipes (\"x-...\"): both can hold at once. \
         Give them different paths",
    );
    warn(
        other_children > 0 && (curator_mutex || curator_rw),
        "There are children that are no contenders. Curator's locks count every child and may wait for them forever. Move them \
         elsewhere",
    );
    warn(
        contenders.iter().any(|contender| contender.sequence < 0 || contender.sequence > NEARLY_EXHAUSTED),
        "The directory's numbers are running out. Delete the directory while the lock is free; a new one starts again at 0",
    );
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings_of(names: &[&str]) -> Vec<String> {
        let parsed: Vec<_> = names.iter().filter_map(|name| ContenderName::parse(name)).collect();
        warnings(&parsed, names.len() - parsed.len())
    }

    const CURATOR: &str = "_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lock-0000000001";
    const OURS: &str = "_c_6b2ff3c8-0a5b-8f4c-9d39-0b1f0d1e2a3b-lock-0000000002";
    const KAZOO: &str = "0123456789ab4def0123456789abcdef__lock__0000000003";
    const READ: &str = "_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-__READ__0000000004";
    const OUR_READ: &str = "_c_6b2ff3c8-0a5b-8f4c-9d39-0b1f0d1e2a3b-__READ__0000000005";
    const OUR_KAZOO: &str = "_c_0123456789ab8def0123456789abcdef__lock__0000000006";
    const RECIPE: &str = "x-0000018f00000001-0000000013";

    #[test]
    fn mixes_that_work_give_no_warning() {
        let all_own = [OURS, OUR_READ, OUR_KAZOO, "config"];
        for names in [
            &[CURATOR, OURS][..],
            &[KAZOO, OUR_KAZOO, "a__rlock__0000000009"],
            &[READ, OUR_READ],
            &[OURS, RECIPE],
            &all_own,
            &[],
        ] {
            assert_eq!(warnings_of(names), Vec::<String>::new(), "{names:?}");
        }
    }

    #[test]
    fn mixes_that_do_not_work_give_a_warning() {
        let cases = [
            (&[CURATOR, KAZOO][..], "Curator's mutex and kazoo's Lock"),
            (&[CURATOR, OURS, KAZOO], "Curator's mutex and kazoo's Lock"),
            (&[CURATOR, OUR_KAZOO], "the scheme \"curator\" here"),
            (&[OURS, KAZOO], "extra_lock_patterns"),
            (&[OURS, READ], "InterProcessReadWriteLock"),
            (&[CURATOR, OUR_READ], "InterProcessReadWriteLock"),
            (&[READ, KAZOO], "read/write lock and kazoo's"),
            (&[OUR_READ, KAZOO], "read/write lock and kazoo's"),
            (&[CURATOR, RECIPE], "ZooKeeper's own recipes"),
            (&[CURATOR, "config"], "no contenders"),
            (&["lock-2147483600"], "running out"),
        ];
        for (names, text) in cases {
            let warnings = warnings_of(names);
            assert!(warnings.len() == 1 && warnings[0].contains(text), "{names:?}: {warnings:?}");
        }
    }
}
