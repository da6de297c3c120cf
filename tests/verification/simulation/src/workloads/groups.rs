//! Groups: a list reflects what was confirmed, a member is out only if its session ends, and members and watches catch up.
//!
//! The data of a member is its number and that of its update.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use zkcoord::{ErrorCode, Group, GroupWatch, Member};
use zkcoord_world::sleep;

use super::Workload;
use super::span::value;
use crate::caller::Caller;
use crate::random::{chance, one_of, up_to};
use crate::stored::{Node, Period};

const PATH: &str = "/groups/workers";

/// The number of an update that stands for the leave.
const LEFT: usize = usize::MAX;

/// The time for which a client watches for a create that may come late.
pub const LATE_JOINS: u64 = 600_000;

pub struct Groups {
    names: usize,
    /// The last update of each member that was confirmed.
    confirmed: Mutex<Vec<usize>>,
}

/// A watch, and the members that it has delivered last.
struct Watcher {
    watch: GroupWatch,
    seen: Vec<(usize, usize)>,
}

fn numbers(member: &Member) -> (usize, usize) {
    let text = String::from_utf8_lossy(&member.data);
    let parsed =
        text.split_once(' ').and_then(|(member, update)| member.parse().ok().zip(update.parse().ok()));
    parsed.expect("only members write")
}

/// Checks that a list has the members of the whole period, only those of some part of it, and in the order of joining.
pub fn check_members(period: Period, path: &str, members: &[Member]) {
    let nodes = period.entries(path);
    let is_at = |member: &Member, node: &Node| {
        node.path == format!("{path}/{}", member.name)
            && node.owner == member.session_id
            && node.has_held(&member.data)
    };
    for member in members {
        check!(MemberExists, nodes.iter().any(|node| is_at(member, node)), "{member:?}");
    }
    let mut lasting: Vec<_> = nodes
        .iter()
        .filter(|node| node.is_lasting)
        .map(|node| {
            let position = members.iter().position(|member| is_at(member, node));
            check!(MemberIsListed, position.is_some(), "{} is missing", node.path);
            (node.created, position)
        })
        .collect();
    lasting.sort();
    check!(MembersAreInOrder, lasting.is_sorted_by_key(|(_, position)| position), "{members:?}");
}

impl Watcher {
    /// Returns `false` if the client was closed.
    async fn next(&mut self, caller: &Caller) -> bool {
        let outcome = caller.call("next", self.watch.next()).await;
        let is_closed = matches!(&outcome, Some(Err(error)) if error.code() == ErrorCode::Closed);
        if let Some(members) = value(outcome, &[]) {
            self.seen = members.iter().map(numbers).collect();
        }
        !is_closed
    }

    /// Waits until the watch shows this update of a member, or lacks the member. A run that never gets there lacks progress.
    async fn await_update(&mut self, caller: &Caller, member: usize, update: Option<usize>) {
        while self.seen.iter().find(|seen| seen.0 == member).map(|seen| seen.1) != update {
            if !self.next(caller).await {
                return;
            }
        }
    }
}

impl Groups {
    pub fn new() -> Groups {
        Groups { names: one_of(&[1, 3, 100]), confirmed: Mutex::default() }
    }

    async fn list(&self, caller: &Caller, group: &Group) {
        let confirmed = self.confirmed.lock().clone();
        let period = Period::begin(caller);
        let Some(members) = value(caller.call("members", group.members()).await, &[]) else { return };
        check_members(period, PATH, &members);
        for (member, update) in members.iter().map(numbers) {
            let Some(&confirmed) = confirmed.get(member) else { continue };
            // Only a busy leader can apply a lost create after the leave. The end of the run shows whether that node is deleted.
            let may_be_late = confirmed == LEFT && caller.plan.servers.backlog > 0;
            check!(
                MemberIsCurrent,
                update >= confirmed || may_be_late,
                "{member} is listed with its update {update}"
            );
        }
    }

    async fn be_member(&self, caller: &Caller, group: &Group) {
        let mut watcher = Watcher { watch: group.watch(), seen: Vec::new() };
        if chance(0.5) {
            watcher.next(caller).await;
        }
        let member = {
            let mut confirmed = self.confirmed.lock();
            confirmed.push(0);
            confirmed.len() - 1
        };
        let (name, session) =
            (format!("worker-{}", fastrand::usize(..self.names)), caller.client.session_id());
        let period = Period::begin(caller);
        let joined =
            caller.call(format!("join {member} as {name}"), group.join(&name, format!("{member} 0"))).await;
        let Some(membership) = value(joined, &[ErrorCode::WouldDeadlock]) else { return };
        let nodes = period.nodes(&format!("{PATH}/{name}"));
        check!(
            JoinIsStored,
            nodes.iter().any(|node| node.has_held(format!("{member} 0"))),
            "{member} as {name}"
        );
        let updates = fastrand::usize(..4);
        for update in 1..=updates {
            sleep(up_to(caller.plan.pause)).await;
            let updating = membership.update(format!("{member} {update}"));
            if value(caller.call(format!("update {member} to {update}"), updating).await, &[]).is_some() {
                self.confirmed.lock()[member] = update;
            }
        }
        watcher.await_update(caller, member, Some(updates)).await;
        if session.is_ok_and(|id| id != 0 && caller.client.session_id().is_ok_and(|now| now == id)) {
            check!(
                MemberStaysWithItsSession,
                membership.rejoins() == 0,
                "{member} was out although its session lives"
            );
        }
        // After a close the node goes with the session, which nothing confirms.
        if chance(0.7)
            && value(caller.call(format!("leave {member}"), membership.leave()).await, &[]).is_some()
            && !caller.is_closing()
        {
            self.confirmed.lock()[member] = LEFT;
        }
        drop(membership);
        watcher.await_update(caller, member, None).await;
    }
}

impl Workload for Groups {
    fn step<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let group = caller.client.group(PATH);
            if chance(0.5) { self.list(caller, &group).await } else { self.be_member(caller, &group).await }
        }
        .boxed()
    }

    fn settling_time(&self) -> u64 {
        LATE_JOINS
    }

    fn finish<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, ()> {
        async move {
            let group = caller.client.group(PATH);
            let _membership = caller.expect("join", group.join("worker-0", "")).await;
            let members = caller.expect("members", group.members()).await;
            check!(GroupEmpties, members.len() == 1, "{members:?}");
        }
        .boxed()
    }
}
