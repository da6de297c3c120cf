//! A holder's answer: the holds of one node, and the waits that are linked to them. ZNODES.md has the format.
//!
//! Anybody who may write the node can ask, and the servers log the answer. So it holds no text that the program has made at run time,
//! except for the paths that the holder's own login waits for.

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::calls::{Call, Table};
use super::link::Link;
use super::names;
use super::question::mailbox_of;
use crate::op::Deadline;
use crate::path::directory_of;
use crate::session::{Acl, Reply, Session};
use crate::util::time::Instant;

const HEADER: &str = "zkcoord-why 1\n";
const TRUNCATED: &str = "truncated\n";

/// The longest answer. A server would close the connection after a write of a megabyte.
const MAX_BYTES: usize = 16 * 1024;

/// The most characters of a place.
const MAX_TEXT: usize = 400;

/// A held node that another client asks about.
pub(crate) struct Asked {
    pub(crate) session: Arc<Session>,
    pub(crate) node: Arc<str>,
    /// When the node was granted.
    pub(crate) since: Instant,
    /// `held`, `lost`, `stopping` or `closed`.
    pub(crate) state: &'static str,
    pub(crate) has_guards: bool,
    /// The calls that have returned its guards.
    pub(crate) holders: Vec<Arc<Call>>,
}

impl Asked {
    /// Returns the write that answers the question.
    pub(crate) fn answer(&self) -> Reply {
        Reply { mailbox: mailbox_of(&self.node), text: self.describe() }
    }

    fn describe(&self) -> String {
        let mut waits = Table::get().calls();
        waits.retain(|call| call.is_waiting());
        let mut answer = Answer { text: HEADER.to_owned(), is_full: false };
        for holder in &self.holders {
            let state = holder.state.lock();
            let (name, granted) = (if state.is_dropped { "dropped" } else { self.state }, state.granted);
            drop(state);
            answer.hold(holder, name, granted.unwrap_or(self.since));
            if answer.is_full {
                break;
            }
            for (wait, link) in waits.iter().filter_map(|wait| Some((wait, holder.link(wait)?))) {
                if may_disclose(holder, wait) {
                    answer.wait(wait, link);
                }
            }
        }
        if self.holders.is_empty() {
            self.describe_undelivered(&waits, &mut answer);
        }
        answer.text + if answer.is_full { TRUNCATED } else { "" }
    }

    /// Describes a node whose guard no call has returned. The earliest call for its lock has got it, unless the node lingers.
    fn describe_undelivered(&self, waits: &[Arc<Call>], answer: &mut Answer) {
        let mailbox = mailbox_of(&self.node);
        let index_in = |call: &Call| {
            let index = call.wanted.paths.iter().position(|path| path.as_str() == directory_of(&mailbox))?;
            let session = call.context.upgrade()?.supervisor().session_now()?;
            Arc::ptr_eq(&session, &self.session).then_some(index)
        };
        let candidates = || waits.iter().filter_map(|call| Some((call, index_in(call)?)));
        if let Some((call, _)) = candidates().find(|(call, index)| *index < waits_at(call)) {
            answer.hold(call, "acquiring", self.since);
            answer.wait(call, Link::Sure);
        } else if let Some((call, _)) = candidates().next().filter(|_| self.has_guards) {
            answer.hold(call, "granted", self.since);
        }
    }
}

/// Returns whether those who may read the node of `holder` may learn the path of `wait`, which can belong to another client.
fn may_disclose(holder: &Call, wait: &Call) -> bool {
    let contexts = holder.context.upgrade().zip(wait.context.upgrade());
    contexts.is_some_and(|(holder, wait)| {
        let (holder, wait) = (holder.options(), wait.options());
        holder.has_servers_and_login_of(wait) && (wait.acl != Acl::Creator || holder.acl == Acl::Creator)
    })
}

fn waits_at(call: &Call) -> usize {
    call.wanted.waits_at.as_ref().map_or(0, |index| index.load(Ordering::Relaxed))
}

struct Answer {
    text: String,
    is_full: bool,
}

impl Answer {
    fn hold(&mut self, call: &Call, state: &str, granted: Instant) {
        let age = granted.elapsed().as_millis();
        self.line(&format!(
            "hold\t{state}\t{age}\t{}\t{}",
            names::generated(&call.runner_name()),
            field(&call.site())
        ));
    }

    fn wait(&mut self, call: &Call, link: Link) {
        let Some(context) = call.context.upgrade() else { return };
        let (Some(session), Some(path)) =
            (context.supervisor().session_now(), call.wanted.paths.get(waits_at(call)))
        else {
            return;
        };
        let link = if link == Link::Sure { "sure" } else { "likely" };
        let left = match call.deadline {
            Deadline::Never => String::new(),
            deadline => deadline.timeout().as_millis().to_string(),
        };
        let (age, path, site) =
            (call.started.elapsed().as_millis(), context.absolute(path.as_str()), field(&call.site()));
        self.line(&format!("wait\t{link}\t{age}\t{left}\t{}\t{path}\t{site}", session.id()));
    }

    fn line(&mut self, line: &str) {
        self.is_full |= self.text.len() + line.len() + 1 + TRUNCATED.len() > MAX_BYTES;
        if !self.is_full {
            let _infallible = writeln!(self.text, "{line}");
        }
    }
}

/// Shortens a text, and replaces the characters that could end its field.
fn field(text: &str) -> String {
    text.chars().take(MAX_TEXT).map(|it| if it.is_control() { ' ' } else { it }).collect()
}
