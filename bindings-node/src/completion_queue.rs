//! The pending operations of one JavaScript environment, which is one thread, and the way of their outcomes into it. Events, such
//! as the loss of a lock, go the same way.
//!
//! 1. An operation gets a promise, and a number under which its canceller is kept. The event loop stays alive while any
//!    operation is pending.
//! 2. On a thread of the core its outcome goes into the outbox. The first delivery there wakes the event loop; those that
//!    arrive before it runs are delivered with it.
//! 3. On the JavaScript thread the outcomes become JavaScript values, and the promises are settled. The events go to the
//!    function that TypeScript gave to [`open_queue`], which knows the listeners by their numbers.
//! 4. The queue ends with its environment, for example when a worker is terminated. Pending operations are cancelled, and
//!    outcomes that were not delivered are dropped, so that a lock among them is released.
//! 5. An outcome that is known when its operation starts skips the queue, unless something waits there. A loop of such calls would await
//!    only microtasks. So after a [time slice](TIME_SLICE) they use the queue again, until the event loop has had its turn.
//!
//! All operations and events share one waker. Node polls every waker on each wake-up, so a waker for each held lock would make
//! every call ten times as expensive while 10,000 locks are held.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::ptr;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use napi::bindgen_prelude::{
    Env, FnArgs, FromNapiValue, Function, FunctionRef, JsObjectValue, Object, Unknown,
};
use napi::threadsafe_function::{ThreadsafeCallContext, ThreadsafeFunction, ThreadsafeFunctionCallMode};
use napi::{JsError, Status, sys};
use napi_derive::napi;
use zkcoord::{Canceller, Op, Outcome, TimeUnit};

use crate::event::Event;

/// The time for which outcomes may skip the queue while timers and I/O wait.
const TIME_SLICE: Duration = Duration::from_millis(1);

/// Wakes the event loop, from any thread, and passes the events on to TypeScript. Keeps the event loop alive only while it is
/// referenced (`napi_ref_...`).
type Waker = ThreadsafeFunction<(), (), Vec<Event>, Status, false, true>;

/// Makes a JavaScript value of an outcome, on the JavaScript thread.
pub(crate) type IntoJs = Box<dyn FnOnce(sys::napi_env) -> napi::Result<sys::napi_value> + Send>;

pub(crate) struct CompletionQueue {
    outbox: Arc<Outbox>,
    waker: Arc<Waker>,
    pending: RefCell<HashMap<u32, PendingPromise>>,
    next_number: Cell<u32>,
    /// `None` if no outcome has skipped the queue since the event loop's last turn.
    slice_end: Cell<Option<Instant>>,
    on_slice: FunctionRef<(), ()>,
    /// JavaScript's `Array`.
    array: FunctionRef<FnArgs<DecisionTuple>, Unknown<'static>>,
}

type DecisionTuple = (bool, f64, f64, f64, f64, f64, bool);

struct PendingPromise {
    deferred: sys::napi_deferred,
    canceller: Option<Canceller>,
}

/// Something for the JavaScript thread.
pub(crate) enum Delivery {
    /// The outcome of the operation with this number.
    Outcome(u32, IntoJs),
    Event(Event),
}

/// The outcomes and events that have not been delivered yet.
#[derive(Default)]
pub(crate) struct Outbox(Mutex<Contents>);

#[derive(Default)]
struct Contents {
    /// `None` once the environment has ended.
    waker: Option<Arc<Waker>>,
    deliveries: Vec<Delivery>,
}

impl Outbox {
    /// Puts a delivery in. If the environment has ended, drops it and returns `false`.
    pub(crate) fn put(&self, delivery: Delivery) -> bool {
        let mut contents = self.lock();
        let Some(waker) = contents.waker.clone() else { return false };
        contents.deliveries.push(delivery);
        let is_first = contents.deliveries.len() == 1;
        drop(contents);
        if is_first {
            let _ended = waker.call((), ThreadsafeFunctionCallMode::NonBlocking);
        }
        true
    }

    fn take(&self) -> Vec<Delivery> {
        std::mem::take(&mut self.lock().deliveries)
    }

    fn close(&self) {
        let contents = std::mem::take(&mut *self.lock());
        // Dropped outside the lock: a guard among the outcomes releases its lock when it is dropped.
        drop(contents);
    }

    fn lock(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Makes the queue of this environment, before anything else is called. `deliver` gets the events. `onSlice` is called when a time slice
/// begins, and must have the event loop call `endSlice`.
#[napi(ts_args_type = "deliver: (events: Event[]) => void, onSlice: () => void")]
pub fn open_queue(
    env: &Env,
    deliver: Function<'_, Vec<Event>, ()>,
    on_slice: FunctionRef<(), ()>,
) -> napi::Result<()> {
    TimeUnit::Milliseconds.use_in_messages();
    let settle = |context: ThreadsafeCallContext<()>| CompletionQueue::of(&context.env)?.settle(&context.env);
    let waker = deliver.build_threadsafe_function::<()>().callee_handled::<false>().weak::<true>();
    let waker = Arc::new(waker.build_callback(settle)?);
    let outbox = Arc::new(Outbox::default());
    outbox.lock().waker = Some(waker.clone());
    let (pending, next_number, slice_end) = Default::default();
    let array = env.get_global()?.get_named_property_unchecked("Array")?;
    let queue = CompletionQueue { outbox, waker, pending, next_number, slice_end, on_slice, array };
    env.set_instance_data(Rc::new(queue), (), |ending| ending.value.end())
}

/// Notes that the event loop has had its turn, so that another time slice can begin.
#[napi]
pub fn end_slice(env: &Env) -> napi::Result<()> {
    CompletionQueue::of(env)?.slice_end.set(None);
    Ok(())
}

impl CompletionQueue {
    /// Returns the queue of this environment.
    pub(crate) fn of(env: &Env) -> napi::Result<Rc<CompletionQueue>> {
        let queue = env.get_instance_data::<Rc<CompletionQueue>>()?;
        queue.cloned().ok_or_else(|| napi::Error::from_reason("openQueue was not called"))
    }

    /// Starts an operation and returns its outcome, if that is known at once and may skip the queue (step 5).
    pub(crate) fn skip<T: Send + 'static>(
        &self,
        env: &Env,
        op: &mut Op<T>,
    ) -> napi::Result<Option<Outcome<T>>> {
        let is_over = self.slice_end.get().is_some_and(|end| end <= Instant::now());
        if is_over || !self.outbox.lock().deliveries.is_empty() {
            return Ok(None);
        }
        let outcome = op.known_outcome();
        if outcome.is_some() && self.slice_end.get().is_none() {
            self.slice_end.set(Some(Instant::now() + TIME_SLICE));
            self.on_slice.borrow_back(env)?.call(())?;
        }
        Ok(outcome)
    }

    /// Makes a promise, and the number under which to put its outcome.
    pub(crate) fn open<'env>(&self, env: &'env Env) -> napi::Result<(u32, Object<'env>)> {
        let (mut deferred, mut promise) = (ptr::null_mut(), ptr::null_mut());
        // SAFETY: the environment is the one of this call, and both pointers are only written to.
        check(unsafe { sys::napi_create_promise(env.raw(), &raw mut deferred, &raw mut promise) })?;
        let mut pending = self.pending.borrow_mut();
        let mut number = self.next_number.get();
        while pending.contains_key(&number) {
            number = number.wrapping_add(1);
        }
        self.next_number.set(number.wrapping_add(1));
        if pending.is_empty() {
            // SAFETY: called on the thread of the environment in which the waker was made, and which has not ended.
            check(unsafe { sys::napi_ref_threadsafe_function(env.raw(), self.waker.raw()) })?;
        }
        pending.insert(number, PendingPromise { deferred, canceller: None });
        // SAFETY: the value was made in this environment just now.
        Ok((number, unsafe { Object::from_napi_value(env.raw(), promise)? }))
    }

    /// Makes an array with one call of `Array`, which costs a fraction of setting each element through Node-API.
    pub(crate) fn array_of(&self, env: &Env, values: DecisionTuple) -> napi::Result<Unknown<'static>> {
        self.array.borrow_back(env)?.call(values.into())
    }

    pub(crate) fn outbox(&self) -> Arc<Outbox> {
        self.outbox.clone()
    }

    /// Keeps the canceller of an operation that has been started.
    pub(crate) fn set_canceller(&self, number: u32, canceller: Canceller) {
        if let Some(pending) = self.pending.borrow_mut().get_mut(&number) {
            pending.canceller = Some(canceller);
        }
    }

    /// Cancels an operation, unless it is done.
    pub(crate) fn cancel(&self, number: u32) {
        if let Some(PendingPromise { canceller: Some(canceller), .. }) = self.pending.borrow().get(&number) {
            canceller.cancel();
        }
    }

    /// Settles the promises whose outcomes have arrived, and returns the events.
    fn settle(&self, env: &Env) -> napi::Result<Vec<Event>> {
        let mut events = Vec::new();
        for delivery in self.outbox.take() {
            let (number, into_js) = match delivery {
                Delivery::Outcome(number, into_js) => (number, into_js),
                Delivery::Event(event) => {
                    events.push(event);
                    continue;
                }
            };
            let Some(PendingPromise { deferred, .. }) = self.pending.borrow_mut().remove(&number) else {
                continue;
            };
            check(match into_js(env.raw()) {
                // SAFETY: the promise was made in this environment and the value just now. The entry of the promise is
                // removed, so it is settled once.
                Ok(value) => unsafe { sys::napi_resolve_deferred(env.raw(), deferred, value) },
                Err(error) => {
                    // SAFETY: called on the thread of the environment.
                    let value = unsafe { JsError::from(error).into_value(env.raw()) };
                    // SAFETY: as for `napi_resolve_deferred`.
                    unsafe { sys::napi_reject_deferred(env.raw(), deferred, value) }
                }
            })?;
        }
        if self.pending.borrow().is_empty() {
            // SAFETY: as for `napi_ref_threadsafe_function` in `open`.
            check(unsafe { sys::napi_unref_threadsafe_function(env.raw(), self.waker.raw()) })?;
        }
        Ok(events)
    }

    fn end(&self) {
        for pending in self.pending.take().into_values() {
            pending.canceller.iter().for_each(Canceller::cancel);
        }
        self.outbox.close();
    }
}

fn check(status: sys::napi_status) -> napi::Result<()> {
    match Status::from(status) {
        Status::Ok => Ok(()),
        status => Err(napi::Error::from_status(status)),
    }
}
