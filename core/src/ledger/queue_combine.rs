//! Writes the oldest requests of a queue in one transaction (`queue.rs`, steps 4 and 7).

use futures_util::future::join;

use super::Model;
use super::queue::{Interruption, Look, Posting};
use super::record_format::{PREFIX, encode_result};
use crate::session::{LeaderTimeRange, Link, MAX_BYTES, Refusal, Write};
use crate::util::time::BootInstant;

/// The paths and the result with which one request is served.
struct Service {
    request: String,
    record: String,
    version: i32,
    result: Vec<u8>,
}

impl Service {
    fn writes(&self) -> [Write<'_>; 2] {
        let result = Write::Set { path: &self.record, data: &self.result, version: Some(self.version) };
        [Write::Delete { path: &self.request, version: None }, result]
    }
}

impl<M: Model> Posting<'_, M> {
    /// Tries once to serve the requests of the last listing. Returns a look that followed.
    pub(super) async fn combine(&mut self, link: &Link) -> Result<Look, Interruption> {
        let (ledger, model) = (self.ledger, &self.ledger.model);
        let node = self.memory.node.take().ok_or(Interruption::Withdrawn)?;
        let now = self.context.clock().now_over(link.number()).filter(|_| M::TIMED);
        let now = now.or((!M::TIMED).then_some(LeaderTimeRange::UNKNOWN)).ok_or(Interruption::Withdrawn)?;
        if !ledger.ensure_marker(self.session, &node).await.unwrap_or(false) {
            return Err(Interruption::Withdrawn);
        }
        let mut state = ledger.state_of(&node);
        let services = self.plan(&mut state, now);
        // Write the node even if it stays as it is, because the results depend on its version.
        let data = model.encode(&state);
        let mut writes = ledger.node_writes(link, &node, &data).or(Err(Interruption::Refused))?;
        let node_writes = writes.len();
        writes.extend(services.iter().flat_map(Service::writes));
        let sent = BootInstant::now();
        let (written, mut look) = join(link.multi(&writes), self.look(link)).await;
        let Err(failure) = written else {
            self.memory.fairness.write_applied(sent, BootInstant::now());
            return Ok(look);
        };
        match failure.refusal().map(|(refusal, member)| (refusal, member.checked_sub(node_writes))) {
            Some((Refusal::BadVersion, None)) => {
                self.memory.fairness.write_refused(sent, BootInstant::now());
                if let Ok(entry) = &look.node
                    && let Some(read) = ledger.ask_for_turn(link, entry.version, self.memory).await
                {
                    look.node = read;
                }
            }
            // The owner has withdrawn the request, or its session has ended.
            Some((Refusal::NoNode, Some(member))) if member % 2 == 0 => {}
            Some((_, Some(member))) => {
                let (request, service) = (&self.requests[member / 2], &services[member / 2]);
                self.dropped.push(request.name.clone());
                (_, look) = join(link.delete(&service.request), self.look(link)).await;
            }
            _ => return Err(failure.fault.into()),
        }
        Ok(look)
    }

    /// Applies the oldest requests to `state`, as many as fit into a transaction.
    fn plan(&self, state: &mut M::State, now: LeaderTimeRange) -> Vec<Service> {
        let (ledger, mut services, mut bytes) = (self.ledger, Vec::new(), 0);
        for request in &self.requests {
            if bytes > MAX_BYTES {
                break;
            }
            let service = Service {
                request: self.place.queue.child(&request.name),
                record: ledger.path.child(&[PREFIX, request.record_id()].concat()),
                version: request.version,
                result: encode_result(request.keep_seconds, now, &ledger.model.encode(state)),
            };
            bytes += service.writes().iter().map(Write::bytes).sum::<usize>();
            services.push(service);
            for change in
                request.changes.iter().flat_map(|(change, times)| std::iter::repeat_n(change, *times))
            {
                // The owner gets the same outcome from the result.
                drop(ledger.model.apply(state, change, now));
            }
        }
        services
    }
}
