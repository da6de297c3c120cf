//! The figures of a client, for Prometheus and for programs.

use std::ffi::{CString, c_char};

use zkcoord_core::{Error, Metrics};

use crate::client::zkcoord_client;
use crate::exported::exported;
use crate::pointer::{free, given, handle};
use crate::text::{owned, slice, text};

/// The figures of the locks, counters, limits and jobs of a client at one moment. They do not change.
pub struct zkcoord_metrics(Metrics);

exported! {
    /// Returns the figures of the client since its start; free them with zkcoord_metrics_free(). Sends no request, and works
    /// after zkcoord_client_close() too.
    fn zkcoord_client_metrics(client: Option<&zkcoord_client>) -> *mut zkcoord_metrics {
        handle(zkcoord_metrics(given("client", client)?.0.metrics()?))
    }
}

exported! {
    /// Returns the same figures in Prometheus's text format; free the text with zkcoord_text_free(). Serve it as
    /// "text/plain; version=0.0.4; charset=utf-8".
    fn zkcoord_client_metrics_text(client: Option<&zkcoord_client>) -> *mut c_char {
        owned(&given("client", client)?.0.metrics_text()?).into_raw()
    }
}

exported! {
    /// Returns the sum of the values of the series of `metric` that have all the labels; of a histogram, the number of
    /// durations. `metric` is a name like "zkcoord.lock.held", or its name in Prometheus. `labels` has `count` texts, each
    /// label followed by its value, such as {"kind", "mutex", "name", "report"}; it may be NULL if `count` is 0.
    ///
    /// Fails with ZKCOORD_STATUS_INVALID_ARGUMENT if no metric has that name, or if `count` is odd.
    fn zkcoord_metrics_value(
        metrics: Option<&zkcoord_metrics>,
        metric: *const c_char,
        labels: *const *const c_char,
        count: usize
    ) -> u64 {
        let metrics = given("metrics", metrics)?;
        // SAFETY: borrowed for the call.
        let (metric, labels) = unsafe { (text("metric", metric)?, slice("labels", labels, count)?) };
        let (pairs, []) = labels.as_chunks() else {
            return Err(Error::invalid_argument("count", count, "must be even: each label has a value"));
        };
        // SAFETY: borrowed for the call.
        let pair = |&[label, value]: &[_; 2]| unsafe { Ok((text("labels", label)?, text("labels", value)?)) };
        metrics.0.value(metric, &pairs.iter().map(pair).collect::<Result<Vec<_>, Error>>()?)?
    }
}

/// Takes ownership of the figures and frees them. NULL is allowed.
#[unsafe(no_mangle)]
pub extern "C" fn zkcoord_metrics_free(metrics: Option<Box<zkcoord_metrics>>) {
    free(metrics);
}

/// Takes ownership of a text of zkcoord_client_metrics_text() or zkcoord_key_path(), and frees it. NULL is allowed.
/// Its length must not have changed.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn zkcoord_text_free(text: *mut c_char) {
    if !text.is_null() {
        // SAFETY: made by `into_raw`, as the caller promises.
        drop(unsafe { CString::from_raw(text) });
    }
}
