//! Finds out whether a request was applied, and makes sure that it is not applied later (`queue.rs`, step 6).

use futures_util::future::join;

use super::Model;
use super::queue::{Interruption, Posting, Served};
use super::record::Records;
use super::record_format::decode_write_number;
use crate::error::Result;
use crate::op::Retry;
use crate::session::{Entry, Fault, Link, Write};

impl<M: Model> Posting<'_, M> {
    /// Returns the result of the request, or `None` if it was not applied.
    ///
    /// # Errors
    /// `INDETERMINATE` if the outcome cannot be known.
    pub(super) async fn settle(&mut self, interruption: Interruption) -> Result<Option<Served<M>>> {
        self.memory.number += 1;
        let record = loop {
            let session = self.context.session(Retry::UntilDone).await;
            let session = session.map_err(|_| self.ledger.indeterminate("the client was closed"))?;
            let Ok(link) = session.caught_up_link().await else { continue };
            match self.withdraw(&link, interruption == Interruption::PostInDoubt).await {
                Ok(record) => break Some(record),
                Err(Fault::Refused(_)) => break None,
                Err(Fault::Unknown) => session.wait_reconnect(&link).await,
                Err(Fault::Gone) => {}
            }
        };
        if let Some(served) = record.as_ref().and_then(|record| self.result_in(record)) {
            return Ok(Some(served));
        }
        let number = Some(self.memory.number);
        let Some(record) = record.filter(|record| decode_write_number(&record.data) == number) else {
            self.ledger.give_up_dedupe(self.context, self.memory);
            let why = "the change was left for another client to write, and this client's record below it is missing or cannot be used";
            return Err(self.ledger.indeterminate(why));
        };
        self.memory.set_dedupe_version(Some(record.version));
        if interruption == Interruption::Refused {
            self.memory.forbid_posts();
        }
        Ok(None)
    }

    /// Writes the record so that neither the post nor a result can, deletes the request, and returns the record.
    async fn withdraw(&mut self, link: &Link, is_post_in_doubt: bool) -> Result<Entry, Fault> {
        let (place, content) = (self.place, self.context.shared::<Records>().content(self.memory.number));
        let rewrite = async |version| {
            let write = Write::Set { path: &place.record, data: &content, version: Some(version) };
            ignore_refusal(link.multi(&[write]).await.map_err(|failure| failure.fault))
        };
        if is_post_in_doubt {
            rewrite(place.version.wrapping_sub(1)).await?;
        }
        let (written, look) = join(rewrite(place.version), self.look(link)).await;
        written?;
        self.dropped.clear();
        let record = self.take_in(look);
        if let Some(own) = self.requests.iter().find(|request| self.is_own(request)) {
            ignore_refusal(link.delete(&place.queue.child(&own.name)).await)?;
        }
        record
    }
}

fn ignore_refusal<T>(outcome: Result<T, Fault>) -> Result<(), Fault> {
    match outcome {
        Ok(_) | Err(Fault::Refused(_)) => Ok(()),
        Err(lost) => Err(lost),
    }
}
