//! The in-memory server.

use napi::bindgen_prelude::BigInt;
use napi_derive::napi;

use crate::promise::milliseconds;

/// An in-memory stand-in for ZooKeeper.
#[napi]
pub struct MemoryServer(zkcoord::testing::MemoryServer);

#[napi]
impl MemoryServer {
    /// Starts a server. The tick is in milliseconds.
    #[napi(constructor, catch_unwind)]
    pub fn new(port: u16, tick_time: Option<f64>) -> napi::Result<Self> {
        let mut builder = zkcoord::testing::MemoryServer::builder().port(port);
        if let Some(tick_time) = tick_time {
            builder = builder.tick_time(milliseconds(tick_time));
        }
        Ok(Self(builder.start()?))
    }

    /// Rust's `MemoryServer::hosts`.
    #[napi(getter, catch_unwind)]
    pub fn hosts(&self) -> String {
        self.0.hosts()
    }

    /// Rust's `MemoryServer::is_running`.
    #[napi(getter, catch_unwind)]
    pub fn is_running(&self) -> bool {
        self.0.is_running()
    }

    /// Rust's `MemoryServer::expire`.
    #[napi(catch_unwind)]
    pub fn expire(&self, session_id: BigInt) -> napi::Result<()> {
        Ok(self.0.expire(session_id.get_i64().0)?)
    }

    /// Rust's `MemoryServer::pause`.
    #[napi(catch_unwind)]
    pub fn pause(&self) -> napi::Result<()> {
        Ok(self.0.pause()?)
    }

    /// Rust's `MemoryServer::resume`.
    #[napi(catch_unwind)]
    pub fn resume(&self) -> napi::Result<()> {
        Ok(self.0.resume()?)
    }

    /// Rust's `MemoryServer::stop`.
    #[napi(catch_unwind)]
    pub fn stop(&self) -> napi::Result<()> {
        Ok(self.0.stop()?)
    }

    /// Rust's `MemoryServer::start`.
    #[napi(catch_unwind)]
    pub fn start(&self) -> napi::Result<()> {
        Ok(self.0.start()?)
    }

    /// Rust's `MemoryServer::close`.
    #[napi(catch_unwind)]
    pub fn close(&self) {
        self.0.close();
    }
}
