//! The core's `SweepOptions` and `SweepReport`.

use napi::bindgen_prelude::Env;
use napi_derive::napi;

use crate::event::Listener;
use crate::promise::milliseconds;

/// Core's `SweepOptions`.
#[napi(object, object_to_js = false)]
pub struct SweepOptions {
    /// Core's `SweepOptions::dry_run`.
    pub dry_run: bool,
    /// Core's `SweepOptions::once_older_than`, in milliseconds.
    pub once_older_than: Option<f64>,
    /// Core's `SweepOptions::empty_directories`.
    pub empty_directories: bool,
    /// The listener for core's `SweepOptions::on_path`.
    pub on_path: Option<u32>,
    /// The listener for core's `SweepOptions::on_progress`, which gets the report as JSON.
    pub on_progress: Option<u32>,
}

impl SweepOptions {
    pub(crate) fn into_core(self, env: &Env) -> napi::Result<zkcoord::SweepOptions> {
        let mut options = zkcoord::SweepOptions::new()
            .dry_run(self.dry_run)
            .once_older_than(self.once_older_than.map(milliseconds))
            .empty_directories(self.empty_directories);
        if let Some(listener) = self.on_path {
            let listener = Listener::new(env, listener)?;
            options = options.on_path(move |path| _ = listener.notify(path));
        }
        let Some(listener) = self.on_progress else { return Ok(options) };
        let listener = Listener::new(env, listener)?;
        Ok(options.on_progress(move |report| _ = listener.notify(to_json(report))))
    }
}

/// Returns a report as JSON, because events carry only text.
pub(crate) fn to_json(report: zkcoord::SweepReport) -> String {
    let counts = [
        ("examined", report.examined),
        ("deleted", report.deleted),
        ("rateLimiters", report.rate_limiters),
        ("windowCounters", report.window_counters),
        ("missKeys", report.miss_keys),
        ("onceKeys", report.once_keys),
        ("records", report.records),
        ("stripes", report.stripes),
        ("directories", report.directories),
        ("refused", report.refused),
    ];
    let counts = counts.map(|(name, count)| format!(r#""{name}":{count}"#)).join(",");
    format!(r#"{{"dryRun":{},{counts}}}"#, report.dry_run)
}
