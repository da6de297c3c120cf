//! Writes that take effect only while the guard's locks are held.

use std::sync::Arc;

use super::Guard;
use super::loss_handler::{note_failed_check, note_loss_raised};
use crate::error::{Error, ErrorCode};
use crate::locks::held::guarded_write::{self, GuardedWrite};
use crate::op::Op;
use crate::path::ZnodePath;
use crate::session::Loss;

impl Guard {
    /// Sets the data of the node at `path`, below the client's chroot, if the lock is still held. With a `version`, only if the
    /// node is at that version. After [`Loss::Resigned`](crate::Loss::Resigned) the write still succeeds until the lock passes on or
    /// the client is closed, so the holder can store its last checkpoint.
    ///
    /// The writes of one guard are sent in the order in which they were started, so several can be awaited together.
    ///
    /// # Errors
    /// `LOCK_LOST` if the lock's node is gone; nothing was written. `INVALID_ARGUMENT` if the node does not exist or is at
    /// another version; nothing was written. `INDETERMINATE` if the connection was lost, or the timeout passed, after the write
    /// was sent, or if an empty parent node was deleted during its first write. `TIMEOUT`, `NOT_AUTHORIZED`, `QUOTA`, `FORKED`.
    ///
    /// In the directory of a lock or another object, the data of a failed write can be visible until the servers delete that directory.
    ///
    /// # Cancel safety
    /// Not safe: a cancelled write may or may not be applied.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/leader").acquire().await?;
    /// guard.set_data("/leader", "web-2:8080", None).await?;
    /// # Ok(()) }
    /// ```
    pub fn set_data(&self, path: impl AsRef<str>, data: impl Into<Vec<u8>>, version: Option<i32>) -> Op<()> {
        self.write(path.as_ref(), GuardedWrite::Set { data: data.into(), version })
    }

    /// Creates a persistent node at `path`, below the client's chroot, if the lock is still held.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the node exists already or its parent does not; otherwise as for [`set_data`](Guard::set_data).
    ///
    /// # Cancel safety
    /// Not safe: a cancelled write may or may not be applied.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/jobs").acquire().await?;
    /// guard.create("/jobs/2024-05-01", "done").await?;
    /// # Ok(()) }
    /// ```
    pub fn create(&self, path: impl AsRef<str>, data: impl Into<Vec<u8>>) -> Op<()> {
        self.write(path.as_ref(), GuardedWrite::Create { data: data.into() })
    }

    /// Deletes the node at `path`, below the client's chroot, if the lock is still held. With a `version`, only if the node is at
    /// that version.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if the node does not exist, is at another version or has children; otherwise as for
    /// [`set_data`](Guard::set_data).
    ///
    /// # Cancel safety
    /// Not safe: a cancelled write may or may not be applied.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let guard = client.mutex("/locks/jobs").acquire().await?;
    /// guard.delete("/jobs/2024-05-01", Some(0)).await?;
    /// # Ok(()) }
    /// ```
    pub fn delete(&self, path: impl AsRef<str>, version: Option<i32>) -> Op<()> {
        self.write(path.as_ref(), GuardedWrite::Delete { version })
    }

    fn write(&self, path: &str, write: GuardedWrite) -> Op<()> {
        let parts = self.state.get().and_then(|state| {
            write.check()?;
            let path = ZnodePath::parse("path", path)?;
            if !self.is_certain() && self.known_loss()? != Some(Loss::Resigned) {
                self.note_failed_check();
            }
            // Refuse here, because after a release the lock's node may exist for a moment, and the server would accept the write.
            let writable = state.holds.iter().try_for_each(|hold| hold.check_writable());
            writable.inspect_err(|_| note_loss_raised(&state.holds))?;
            Ok((state, path))
        });
        Op::attempt(|| {
            let (state, path) = parts?;
            let Some(session) = self.session() else {
                return Err(Error::closed());
            };
            let (holds, order) = (state.holds.clone(), state.writes.get_or_init(Arc::default).clone());
            Ok(Op::new(state.context.runtime(), move |deadline| {
                let ticket = order.start(path.as_str(), matches!(write, GuardedWrite::Create { .. }));
                async move {
                    let written = guarded_write::run(&session, &holds, &path, write, ticket, deadline).await;
                    if written.as_ref().is_err_and(|error| error.code() == ErrorCode::LockLost) {
                        note_failed_check(&holds);
                        note_loss_raised(&holds);
                    }
                    written
                }
            }))
        })
    }
}
