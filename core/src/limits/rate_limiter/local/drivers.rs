//! The limiters that a client uses. All handles of one path share the permits that the client has.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::driver::Driver;
use crate::context::{Context, PerClient};
use crate::ledger::{Ledgers, when_idle};
use crate::limits::rate_limiter::shared::{Limit, LimiterNode, Offer};
use crate::path::ZnodePath;
use crate::util::time::BootInstant;

type ByPath = BTreeMap<ZnodePath, Arc<Driver>>;

/// The limiters of one client. Idle ones without a handle are forgotten.
#[derive(Debug)]
pub(crate) struct Drivers {
    ledgers: Arc<Ledgers<LimiterNode>>,
    /// The time at which the client was made.
    made: BootInstant,
    by_path: Arc<Mutex<ByPath>>,
}

impl PerClient for Drivers {
    fn for_client(context: &Context) -> Drivers {
        let (ledgers, by_path) = (context.shared(), Arc::<Mutex<ByPath>>::default());
        let all = by_path.clone();
        when_idle(context, move || {
            all.lock().retain(|_, driver| Arc::strong_count(driver) > 1 || !driver.is_idle());
        });
        Drivers { ledgers, made: context.created(), by_path }
    }
}

impl Drivers {
    /// Returns the driver of the limiter at `path`, for a handle with this limit.
    pub(crate) fn driver(&self, path: &ZnodePath, limit: Limit) -> Arc<Driver> {
        let make = || {
            let offer = Offer { limit, made: self.made, update: None };
            Arc::new(Driver::new(path, self.ledgers.ledger(path, &LimiterNode), offer))
        };
        self.by_path.lock().entry(path.clone()).or_insert_with(make).clone()
    }
}
