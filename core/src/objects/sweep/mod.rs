//! Deletes the expired nodes at and below a path, while clients go on using it.
//!
//! 1. `sync`, and read the node at the path.
//! 2. List the children of the nodes that were read, and read them in pages of [`PAGE_SIZE`] nodes, depth first. So the memory
//!    holds one page and one list of names for each level. Stripes are not read here: those of clients that are gone are merged
//!    into their counter (`counters/stripes.rs`).
//! 3. When all children of a page are done, find the expired nodes in it (`node.rs`), by the earliest time that the leader's
//!    clock can show. Leave out those with an operator's ACL, which would be lost with them.
//! 4. Delete them, each on condition that it is the node that was read, unchanged and without other children (`delete.rs`).
//!
//! A dry run leaves out step 4. A node that changes meanwhile is left to the next sweep, and so is one that the ACL protects.

mod delete;
mod node;
mod options;
mod report;
mod requests;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, try_join_all};
use tokio::sync::oneshot;

use crate::context::Context;
use crate::counters::stripes::{is_stripe, merge_stripes};
use crate::error::{Error, ErrorCode, Result};
use crate::locks::queue::inspect::NODES_PER_READ;
use crate::op::Deadline;
use crate::runtime::callback;
use crate::session::{BatchedLink, Fault, Refusal, Session, time_probe};
use crate::util::time::{BootInstant, Instant};

use node::{ExpiredNode, Node};
pub use options::SweepOptions;
use report::Kind;
pub use report::SweepReport;

/// The number of nodes that are read, and deleted, at the same time.
const PAGE_SIZE: usize = 480;

/// The shortest time between two reports of the progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// Sweeps the node at `root` and all below it.
pub(crate) async fn sweep(
    context: &Context,
    root: &str,
    options: &SweepOptions,
    deadline: Deadline,
) -> Result<SweepReport> {
    let report = SweepReport { dry_run: options.dry_run, ..SweepReport::default() };
    let mut sweep = Sweep { context, root, options, deadline, report, reported: None };
    let outcome = context.bounded(deadline).run(sweep.run()).await;
    outcome.unwrap_or_else(|| Err(sweep.ended_early(ErrorCode::Timeout, "timed out")))?;
    Ok(sweep.report)
}

struct Sweep<'a> {
    context: &'a Context,
    root: &'a str,
    options: &'a SweepOptions,
    deadline: Deadline,
    report: SweepReport,
    /// The time of the last report of the progress.
    reported: Option<Instant>,
}

/// A batch of nodes at one depth of the tree, whose children are still being swept.
#[derive(Default)]
struct Page {
    /// The nodes, each with the index of its parent in the page above.
    nodes: Vec<(usize, Node)>,
    /// The number of nodes whose children have been listed.
    listed: usize,
    /// The children that have not been read: the index of the parent, and the name.
    unread: Vec<(usize, String)>,
}

impl Sweep<'_> {
    async fn run(&mut self) -> Result<()> {
        let root = self.root;
        let read = |_, link: Arc<BatchedLink>, _| async move {
            match join(link.sync(root), link.get(root)).await {
                (Ok(()), Ok(entry)) => Ok(Some(Node::new(root.to_owned(), &entry))),
                (Ok(()), Err(Fault::Refused(Refusal::NoNode))) => Ok(None),
                (Err(fault), _) | (_, Err(fault)) => Err(fault),
            }
        };
        let Some(root) = self.request(read).await? else { return Ok(()) };
        self.report.examined += 1;
        // Use an explicit stack rather than recursion, because a tree may be thousands of levels deep.
        let mut pages = vec![Page { nodes: vec![(0, root)], ..Page::default() }];
        while let Some(mut page) = pages.pop() {
            if !page.unread.is_empty() {
                let below = self.read_children(&mut page).await?;
                pages.extend([page, below]);
            } else if page.listed < page.nodes.len() {
                self.list_children(&mut page).await?;
                pages.push(page);
            } else {
                self.finish(page, pages.last_mut()).await?;
                self.report_progress();
            }
        }
        Ok(())
    }

    /// Lists the children of the page's next nodes. Takes as many nodes as have at most [`PAGE_SIZE`] children in total, but at
    /// least one.
    async fn list_children(&mut self, page: &mut Page) -> Result<()> {
        let (mut parents, mut children) = (Vec::new(), 0);
        for (index, (_, node)) in page.nodes.iter().enumerate().skip(page.listed) {
            children += node.children;
            if children > PAGE_SIZE && !parents.is_empty() {
                break;
            }
            parents.extend((node.children > 0).then_some(index));
            page.listed = index + 1;
        }
        if parents.is_empty() {
            return Ok(());
        }
        let paths = &Vec::from_iter(parents.iter().map(|index| page.nodes[*index].1.path.as_str()));
        let list = |_, link: Arc<BatchedLink>, _| async move { requests::list(&link, paths).await };
        let listed = self.request(list).await?;
        for (index, names) in parents.into_iter().zip(listed) {
            let node = &mut page.nodes[index].1;
            match names {
                Ok(mut names) => {
                    node.children = names.len();
                    // Treat children as stripes only if the node has data, because a striped counter holds a number before any
                    // stripe is written.
                    names.retain(|name| node.is_empty() || !is_stripe(name));
                    if names.len() < node.children {
                        self.report.examined += node.children - names.len();
                        self.merge_stripes(&node.path).await?;
                    }
                    page.unread.extend(names.into_iter().map(|name| (index, name)));
                }
                Err(refusal) => self.note_refusal(&node.path, &refusal),
            }
        }
        Ok(())
    }

    async fn merge_stripes(&mut self, path: &str) -> Result<()> {
        let (now, dry_run) = (self.now(path).await?, self.options.dry_run);
        let merge = |_, link: Arc<BatchedLink>, _| async move {
            requests::split_refusal(merge_stripes(&link, path, now, dry_run).await)
        };
        match self.request(merge).await? {
            Ok(merged) => {
                self.report.count(Kind::Stripe, merged.len());
                self.report_paths(merged).await;
            }
            Err(refusal) => self.note_refusal(path, &refusal),
        }
        Ok(())
    }

    /// Reads the next page of children.
    async fn read_children(&mut self, page: &mut Page) -> Result<Page> {
        let names = page.unread.split_off(page.unread.len().saturating_sub(PAGE_SIZE));
        let paths = Vec::from_iter(names.iter().map(|(parent, name)| page.nodes[*parent].1.child(name)));
        let paths = &Vec::from_iter(paths.iter().map(String::as_str));
        let read = |_, link: Arc<BatchedLink>, is_repeated| async move {
            // On a retry, read the nodes one by one, in case the response to a group was too long.
            let group = if is_repeated { 1 } else { NODES_PER_READ };
            requests::read(&link, paths, group, |path, entry| Node::new(path.to_owned(), entry)).await
        };
        let mut nodes = Vec::with_capacity(names.len());
        for (((parent, _), path), node) in names.iter().zip(paths).zip(self.request(read).await?) {
            match node {
                Ok(node) => nodes.push((*parent, node)),
                Err(Refusal::NoNode) => page.nodes[*parent].1.children -= 1,
                Err(refusal) => self.note_refusal(path, &refusal),
            }
        }
        self.report.examined += nodes.len();
        Ok(Page { nodes, ..Page::default() })
    }

    /// Deletes the expired nodes of a page (steps 3 and 4), and tells the page above which nodes remain.
    async fn finish(&mut self, page: Page, mut above: Option<&mut Page>) -> Result<()> {
        let mut garbage = Vec::new();
        for (parent, node) in page.nodes {
            let expired = match node.expiry(self.options, above.is_none()) {
                Some((kind, None)) => Some(kind),
                Some((kind, Some(expiry))) => (expiry <= self.now(&node.path).await?).then_some(kind),
                None => None,
            };
            match (expired, &mut above) {
                (Some(kind), _) => garbage.push((parent, node.into_expired(kind))),
                (None, Some(above)) => above.nodes[parent].1.note_remaining(node),
                (None, None) => {}
            }
        }
        let (parents, garbage): (Vec<_>, Vec<_>) =
            self.without_foreign_acls(garbage).await?.into_iter().unzip();
        let garbage: Arc<[ExpiredNode]> = garbage.into();
        let mut swept = Vec::new();
        for ((parent, node), outcome) in parents.into_iter().zip(&*garbage).zip(self.delete(&garbage).await?)
        {
            match &outcome {
                Ok(()) => {
                    tracing::debug!(path = node.path, dry_run = self.options.dry_run, "swept");
                    self.report.count(node.kind, 1);
                    swept.push(node.path.clone());
                }
                Err(refusal) => self.note_refusal(&node.path, refusal),
            }
            if let (Ok(()) | Err(Refusal::NoNode), Some(above)) = (outcome, &mut above) {
                above.nodes[parent].1.children -= 1;
            }
        }
        self.report_paths(swept).await;
        Ok(())
    }

    /// Filters out the nodes with an ACL that this client could not recreate, such as one that an operator has set, and counts
    /// them as refused.
    async fn without_foreign_acls(
        &mut self,
        garbage: Vec<(usize, ExpiredNode)>,
    ) -> Result<Vec<(usize, ExpiredNode)>> {
        if garbage.is_empty() {
            return Ok(garbage);
        }
        let (options, nodes) = (self.context.options(), &garbage);
        let check = |_, link: Arc<BatchedLink>, _| async move {
            let checks: Vec<_> =
                nodes.iter().map(|(_, node)| requests::check_acl(&link, options, node)).collect();
            try_join_all(checks).await
        };
        let outcomes = self.request(check).await?;
        let checked = garbage.into_iter().zip(outcomes).filter_map(|((parent, node), outcome)| {
            outcome.inspect_err(|refusal| self.note_refusal(&node.path, refusal)).ok()?;
            Some((parent, node))
        });
        Ok(checked.collect())
    }

    /// Deletes the nodes (step 4), and returns the outcome for each.
    async fn delete(&self, garbage: &Arc<[ExpiredNode]>) -> Result<Vec<Result<(), Refusal>>> {
        if self.options.dry_run || garbage.is_empty() {
            return Ok(vec![Ok(()); garbage.len()]);
        }
        let context = self.context;
        self.request(|session, link, is_repeated| async move {
            let mut outcomes = delete::delete(context, session, link, garbage.clone()).await?;
            if is_repeated {
                // Count missing nodes as deleted, since the request whose response was lost has probably deleted them.
                outcomes.iter_mut().filter(|it| **it == Err(Refusal::NoNode)).for_each(|it| *it = Ok(()));
            }
            Ok(outcomes)
        })
        .await
    }

    /// Returns a lower bound of the leader's time, in microseconds since 1970. If the time is unknown, learns it by writing a
    /// temporary child below the root of the sweep, or else below `node`.
    async fn now(&self, node: &str) -> Result<i64> {
        let (context, root) = (self.context, self.root.trim_end_matches('/'));
        let probe = |_, link: Arc<BatchedLink>, _| async move {
            let mut outcome = Ok(());
            for parent in [root, node] {
                let (child, sent) = (format!("{parent}/_zkcoord-time"), BootInstant::now());
                match link.multi(&time_probe(&child)).await.map_err(|fault| fault.fault) {
                    Ok(written) => {
                        context.clock().note(&link, &written, sent);
                        return Ok(true);
                    }
                    Err(Fault::Refused(Refusal::NoNode)) => return Ok(false),
                    Err(refused @ Fault::Refused(_)) => outcome = Err(refused),
                    Err(fault) => return Err(fault),
                }
            }
            outcome.map(|()| false)
        };
        loop {
            if let Some(now) = context.server_time_now() {
                return Ok(now.earliest);
            }
            if !self.request(probe).await? {
                // The node is gone, so the time does not matter.
                return Ok(i64::MIN);
            }
        }
    }

    /// Sends requests over one connection after another, until they are answered. `send` is told whether it has been called before.
    async fn request<T, F>(&self, send: impl Fn(Arc<Session>, Arc<BatchedLink>, bool) -> F) -> Result<T>
    where
        F: Future<Output = Result<T, Fault>>,
    {
        let action = || format!("sweeping {}", self.root);
        let response = self.context.request(self.deadline.retry(), action, |attempt| {
            send(attempt.session, attempt.link, attempt.is_repeated)
        });
        response.await.map_err(|error| match error.code() {
            ErrorCode::ConnectionLost => self.ended_early(error.code(), "lost the connection"),
            _ => error,
        })
    }

    /// Counts a refusal in the report, unless it only means that another client changed the node first.
    fn note_refusal(&mut self, path: &str, refusal: &Refusal) {
        use Refusal::{BadVersion, NoNode, NodeExists, NotEmpty};
        if !matches!(refusal, NoNode | NodeExists | NotEmpty | BadVersion) {
            if self.report.refused == 0 {
                let error = refusal.clone().into_error(&format!("sweeping {path}"));
                tracing::warn!(%error, "the sweep leaves out a node; further ones are only counted");
            }
            self.report.refused += 1;
        }
    }

    /// Passes the paths to `on_path`, and waits for it, so that paths do not pile up and all are reported before the sweep ends.
    async fn report_paths(&self, paths: Vec<String>) {
        let Some(on_path) = self.options.on_path.clone().filter(|_| !paths.is_empty()) else { return };
        let (running, finished) = oneshot::channel::<()>();
        callback::dispatch(move || {
            paths.iter().for_each(|path| on_path(path));
            drop(running);
        });
        let _dropped = finished.await;
    }

    fn report_progress(&mut self) {
        let is_due = self.reported.is_none_or(|reported| reported.elapsed() >= PROGRESS_INTERVAL);
        if let Some(on_progress) = self.options.on_progress.clone().filter(|_| is_due) {
            self.reported = Some(Instant::now());
            let report = self.report;
            callback::dispatch(move || on_progress(report));
        }
    }

    fn ended_early(&self, code: ErrorCode, event: &str) -> Error {
        let SweepReport { examined, deleted, dry_run, .. } = self.report;
        let deleted = if dry_run { String::new() } else { format!(" and deleted at least {deleted}") };
        let done = format!("after it had examined {examined} nodes{deleted}");
        Error::new(code, format!("the sweep of {} {event} {done}; it is safe to sweep again", self.root))
    }
}
