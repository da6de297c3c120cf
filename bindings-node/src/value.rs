//! The core's `Value`, method by method.

use napi::bindgen_prelude::{Buffer, Uint8Array};
use napi_derive::napi;

use crate::promise::Pending;

/// Core's `Stored`.
#[napi(object, object_from_js = false)]
pub struct Stored {
    /// The bytes.
    pub data: Buffer,
    /// The version of the node.
    pub version: i32,
}

fn to_js(stored: Option<zkcoord::Stored>) -> Option<Stored> {
    stored.map(|stored| Stored { data: stored.data.into(), version: stored.version })
}

/// A value. The version -1 stands for none.
#[napi]
pub struct Value(pub(crate) zkcoord::Value);

#[napi]
impl Value {
    /// Core's `Value::get` and `Value::get_stale`.
    #[napi(catch_unwind, ts_return_type = "Pending<Stored | null>")]
    pub fn get(&self, stale: bool, timeout: Option<f64>) -> Pending {
        Pending::new(if stale { self.0.get_stale() } else { self.0.get() }, timeout, to_js)
    }

    /// Core's `Value::children`.
    #[napi(catch_unwind, ts_return_type = "Pending<Array<string>>")]
    pub fn children(&self, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.children(), timeout, |names| names)
    }

    /// Core's `Value::set`.
    #[napi(catch_unwind, ts_return_type = "Pending<void>")]
    pub fn set(&self, data: Uint8Array, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.set(data.to_vec()), timeout, |()| ())
    }

    /// Core's `Value::compare_and_set`.
    #[napi(catch_unwind, ts_return_type = "Pending<boolean>")]
    pub fn compare_and_set(&self, version: i32, data: Uint8Array, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.compare_and_set(Some(version), data.to_vec()), timeout, |written| written)
    }

    /// Core's `Value::delete`.
    #[napi(catch_unwind, ts_return_type = "Pending<boolean>")]
    pub fn delete(&self, version: i32, timeout: Option<f64>) -> Pending {
        Pending::new(self.0.delete(Some(version)), timeout, |deleted| deleted)
    }

    /// Core's `Value::watch`.
    #[napi]
    pub fn watch(&self) -> ValueWatch {
        ValueWatch(Some(self.0.watch()))
    }
}

/// The contents of a value, one after another.
#[napi]
pub struct ValueWatch(Option<zkcoord::ValueWatch>);

#[napi]
impl ValueWatch {
    /// Core's `ValueWatch::next`.
    #[napi(catch_unwind, ts_return_type = "Pending<Stored | null>")]
    pub fn next(&self) -> napi::Result<Pending> {
        let watch = self.0.as_ref().ok_or_else(|| napi::Error::from_reason("the watch has ended"))?;
        Ok(Pending::new(watch.next(), None, to_js))
    }

    /// Removes the watch from the server. Can be called again.
    #[napi]
    pub fn end(&mut self) {
        self.0 = None;
    }
}
