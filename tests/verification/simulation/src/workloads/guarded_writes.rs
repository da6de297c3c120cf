//! The writes of a guard: they are applied only while its nodes exist, and their result says whether they were.

use parking_lot::Mutex;
use zkcoord::{ErrorCode, Guard, Loss};
use zkcoord_world as world;

use super::span::value;
use crate::caller::Caller;
use crate::random::{chance, one_of};
use crate::stored::Period;

#[derive(Default)]
pub struct GuardedWrites {
    /// Nodes that were created, and are free for one more write.
    unused: Mutex<Vec<String>>,
    writes: Mutex<Vec<Write>>,
}

#[derive(Debug)]
struct Write {
    kind: Kind,
    path: String,
    lock: String,
    /// `None` if the caller does not know.
    is_applied: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Create,
    Set,
    Delete,
}

impl GuardedWrites {
    pub async fn write(&self, caller: &Caller, guard: &Guard) {
        let (kind, path) = match self.unused.lock().pop_if(|_| chance(0.7)) {
            Some(path) => (one_of(&[Kind::Set, Kind::Delete]), path),
            None => (Kind::Create, format!("/written-{}", world::order())),
        };
        let version = one_of(&[None, None, Some(0), Some(1)]).filter(|_| kind != Kind::Create);
        let is_lost = matches!(guard.loss(), Ok(Some(loss)) if loss != Loss::Resigned);
        let is_unaware = guard.is_held() && Period::begin(caller).nodes(guard.node()).is_empty();
        let op = match kind {
            Kind::Create => guard.create(&path, "created"),
            Kind::Set => guard.set_data(&path, "set", version),
            Kind::Delete => guard.delete(&path, version),
        };
        let (index, what) = (self.writes.lock().len(), format!("{kind:?} {path} under {}", guard.node()));
        self.writes.lock().push(Write {
            kind,
            path: path.clone(),
            lock: guard.node().into(),
            is_applied: None,
        });
        let Some(outcome) = caller.call(&what, op).await else { return };
        let code = outcome.as_ref().err().map(zkcoord::Error::code);
        self.writes.lock()[index].is_applied =
            (code != Some(ErrorCode::Indeterminate)).then_some(code.is_none());
        if is_lost {
            check!(LostGuardCannotWrite, code == Some(ErrorCode::LockLost), "{what}: {code:?}");
        } else if is_unaware {
            check!(UnawareGuardCannotWrite, code.is_some(), "{what}");
        }
        match code {
            Some(ErrorCode::LockLost) => check!(HeldGuardCanWrite, !guard.is_held(), "{what}"),
            None if kind == Kind::Create => self.unused.lock().push(path),
            None | Some(ErrorCode::InvalidArgument) => {
                check!(
                    GuardedWriteComparesVersions,
                    code.is_some() == (version == Some(1)),
                    "{what}, {version:?}"
                );
            }
            Some(_) => drop(value(Some(outcome), &[ErrorCode::Indeterminate])),
        }
    }

    /// Compares all writes with what the servers did, once none can be applied any more.
    pub fn check(&self, caller: &Caller) {
        let run = Period::since(caller, 0);
        for write in self.writes.lock().iter() {
            let applied = run.nodes(&write.path).first().and_then(|node| match write.kind {
                Kind::Create => Some(node.created),
                Kind::Set => node.has_held("set").then_some(node.modified),
                Kind::Delete => node.deleted,
            });
            if let Some(is_applied) = write.is_applied {
                check!(
                    GuardedWriteReportsItsEffect,
                    is_applied == applied.is_some(),
                    "{write:?}: {applied:?}"
                );
            }
            if let Some(applied) = applied {
                let was_locked = run
                    .nodes(&write.lock)
                    .iter()
                    .any(|node| node.deleted.is_none_or(|deleted| applied < deleted));
                check!(GuardedWriteNeedsItsLock, was_locked, "{write:?}: {applied:?}");
            }
        }
    }
}
