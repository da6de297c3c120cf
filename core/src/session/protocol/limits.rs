//! The limits of requests and responses, and the path that never exists.

use crate::error::{Error, Result};

/// The size limit of a request, which is checked before sending. A server closes the connection if a request exceeds
/// `jute.maxbuffer` (1 MiB by default), and the client would then keep retrying the same request.
pub(crate) const MAX_REQUEST: usize = (1 << 20) - 1;

/// The maximum number of operations that are batched into one `multi` or multi-read.
pub(crate) const MAX_MEMBERS: usize = 480;

/// The most reads in one request. Servers refuse more by default, from 3.9.7 on (`zookeeper.multiRead.maxOps`).
pub(crate) const MAX_READS: usize = 1000;

/// The maximum size of a combined request, well below [`MAX_REQUEST`].
pub(crate) const MAX_BYTES: usize = 256 * 1024;

/// The largest number of names in a response (`core/platform/src/transport/answers.rs`).
pub(crate) const MAX_NAMES: usize = 1 << 18;

/// A path that never exists, for quorum syncs and test requests. Its parent is missing too, so no permission is checked.
pub(crate) const MISSING_PATH: &str = "/zkcoord-fence/none";

/// Checks that the caller's data for a node fits in a request. Otherwise the server would close the connection, which all users of the
/// client share.
pub(crate) fn check_data(data: &[u8]) -> Result<()> {
    const MAX_DATA: usize = 1_000_000;
    if data.len() > MAX_DATA {
        let size = format!("{} bytes", data.len());
        return Err(Error::invalid_argument("data", size, format!("must be at most {MAX_DATA} bytes long")));
    }
    Ok(())
}
