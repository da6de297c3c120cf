//! Unique numbers: consecutive ones that are reserved at once, and a source that reserves blocks in advance.
//!
//! 1. `next` takes the next number of the current block, in memory.
//! 2. When half of the block is used up, the next block is requested, and the callers go on with the rest of this one.
//! 3. When the block is used up, the callers go on with the next one. If it is not there yet, all of them wait for it.
//! 4. A new session discards both blocks, because the ensemble may have been rebuilt unnoticed and would hand them out again.

use std::ops::RangeInclusive;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::Shared;
use parking_lot::Mutex;

use super::Counter;
use super::change::{CounterReply, Update};
use crate::error::{Error, ErrorCode, Result};
use crate::op::{Deadline, Op, answered, spawned};
use crate::runtime::ProcessBound;

/// A source of numbers that no other caller of any client gets, reserved in blocks. Returned by [`Counter::block`]. Clones take
/// from the same block.
///
/// # Examples
/// ```no_run
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// let ids = client.counter("/counters/orders").block(1000);
/// println!("order {}", ids.next().await?);
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct UniqueNumbers {
    source: Arc<ProcessBound<Arc<Source>>>,
}

impl std::fmt::Debug for UniqueNumbers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut fields = f.debug_struct("UniqueNumbers");
        if let Ok(source) = self.source.get() {
            fields.field("counter", &source.counter).field("block", &source.size);
        }
        fields.finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct Source {
    counter: Counter,
    /// How many numbers are reserved at a time.
    size: i64,
    blocks: Mutex<Blocks>,
}

#[derive(Debug)]
struct Blocks {
    /// The rest of the current block.
    current: RangeInclusive<i64>,
    /// The request for the next block. Dropping it cancels it.
    next: Option<Reservation>,
    /// The generation of the session in which the blocks were requested.
    generation: u64,
}

type Reservation = Shared<Op<RangeInclusive<i64>>>;

impl Counter {
    /// Reserves `n` consecutive numbers: raises the value by `n` and returns the numbers from the previous value + 1 to the new
    /// value. No other call of `reserve` or [`increment`](Counter::increment) returns any of them, as long as no
    /// caller lowers or sets the counter.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if `n` is less than 1, and the errors of [`add`](Counter::add).
    ///
    /// # Cancel safety
    /// Not safe: a cancelled call may have reserved its numbers, which are then lost.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// for id in client.counter("/counters/ids").reserve(100).await? {
    ///     println!("{id} is reserved for this process");
    /// }
    /// # Ok(()) }
    /// ```
    pub fn reserve(&self, n: i64) -> Op<RangeInclusive<i64>> {
        if n < 1 {
            return Op::failed(Error::invalid_argument("n", n, "must be 1 or more"));
        }
        self.change(Update::Add(n), CounterReply::Reserved)
    }

    /// Returns a source of unique numbers, which [reserves](Counter::reserve) `size` of them at a time and hands them out in
    /// memory, to any number of threads and tasks. Makes no request before the first [`next`](UniqueNumbers::next).
    ///
    /// The next block is requested when half of the current one is used up. So nobody waits as long as half a block lasts longer
    /// than a write. The numbers that are left when the session ends are lost: the larger the blocks, the larger the gaps.
    ///
    /// The numbers are unique as long as no caller lowers, sets or [deletes](Counter::delete) the counter.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
    /// let ids = client.counter("/counters/events").block(10_000);
    /// for _ in 0..1_000_000 {
    ///     let id = ids.next().await?; // 100 writes in all
    /// }
    /// # Ok(()) }
    /// ```
    pub fn block(&self, size: i64) -> UniqueNumbers {
        let blocks = Mutex::new(Blocks::empty(0));
        let source = Source { counter: self.clone(), size, blocks };
        UniqueNumbers { source: Arc::new(ProcessBound::new(Arc::new(source))) }
    }
}

impl UniqueNumbers {
    /// Returns the next number. It is greater than those of all calls of this source that returned before this one began. Calls
    /// at the same time get theirs in any order.
    ///
    /// # Errors
    /// - `INVALID_ARGUMENT` if the size of the blocks is less than 1.
    /// - `TIMEOUT` if the deadline passes before there is another block. The block is still used when it comes.
    /// - `CONNECTION_LOST` if no number is left, there is no connection, and the timeout is 0.
    /// - Otherwise those of [`Counter::reserve`].
    ///
    /// # Cancel safety
    /// Safe, but a number may be left out.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn example(ids: zkcoord::UniqueNumbers) -> zkcoord::Result<()> {
    /// let (first, second) = (ids.next().await?, ids.next().await?);
    /// assert!(first < second);
    /// # Ok(()) }
    /// ```
    pub fn next(&self) -> Op<i64> {
        Op::attempt(|| {
            self.path()?;
            let source = self.source.get()?.clone();
            let context = source.counter.checked()?.0;
            context.check_open()?;
            let runtime = context.runtime().clone();
            Ok(Op::starting(&runtime.clone(), move |deadline| {
                let taken = source.blocks.lock().take(&source);
                Ok(match taken {
                    Ok(number) => answered(number),
                    Err(reservation) => spawned(&runtime, source.wait(reservation, deadline)),
                })
            }))
        })
    }

    /// Returns the path of the counter's node, below the client's chroot.
    ///
    /// # Errors
    /// Those of [`Counter::path`], and `INVALID_ARGUMENT` if the size of the blocks is less than 1.
    ///
    /// # Examples
    /// ```no_run
    /// # fn example(client: zkcoord::Client) {
    /// assert!(client.counter("/counters/orders").block(0).path().is_err());
    /// # }
    /// ```
    pub fn path(&self) -> Result<&str> {
        let source = self.source.get()?;
        if source.size < 1 {
            return Err(Error::invalid_argument("size", source.size, "must be 1 or more"));
        }
        source.counter.path()
    }
}

impl Blocks {
    #[expect(clippy::reversed_empty_ranges, reason = "there is no block yet")]
    fn empty(generation: u64) -> Blocks {
        Blocks { current: 1..=0, next: None, generation }
    }

    /// Takes a number, or returns the reservation that the caller has to wait for. Prefetches the next block once half of the
    /// current block is used.
    fn take(&mut self, source: &Source) -> Result<Result<i64>, Reservation> {
        let generation = source.counter.checked().map_or(0, |(context, _)| context.supervisor().generation());
        if generation != self.generation {
            *self = Blocks::empty(generation);
        }
        loop {
            if let Some(number) = self.current.next() {
                let left = i128::from(*self.current.end()) - i128::from(number);
                if self.next.is_none() && left <= i128::from(source.size / 2) {
                    // Poll once, because that sends the request.
                    let _pending = self.next.insert(source.reserve()).clone().now_or_never();
                }
                return Ok(Ok(number));
            }
            let is_new = self.next.is_none();
            let reservation = self.next.get_or_insert_with(|| source.reserve()).clone();
            match reservation.clone().now_or_never() {
                None => return Err(reservation),
                Some(outcome) => {
                    self.next = None;
                    match outcome {
                        Ok(block) => self.current = block,
                        Err(error) if is_new => return Ok(Err(error)),
                        // Ignore the failure of an earlier prefetch, and request the block again.
                        Err(_) => {}
                    }
                }
            }
        }
    }
}

impl Source {
    fn reserve(&self) -> Reservation {
        self.counter.reserve(self.size).shared()
    }

    /// Waits for the next block and takes a number from it (step 3).
    async fn wait(self: Arc<Self>, mut reservation: Reservation, deadline: Deadline) -> Result<i64> {
        let (context, path) = self.counter.checked()?;
        if deadline.is_once() {
            context.connected_now()?;
        }
        let waiting = async {
            loop {
                match reservation.await {
                    // Retry after `INDETERMINATE`, which at worst leaves a gap in the numbers.
                    Err(error) if error.code() != ErrorCode::Indeterminate => return Err(error),
                    _ => {}
                }
                match self.blocks.lock().take(&self) {
                    Ok(number) => return number,
                    Err(next) => reservation = next,
                }
            }
        };
        let deadline = context.bounded(deadline);
        let timeout = deadline.timeout();
        deadline.run(waiting).await.unwrap_or_else(|| {
            let message = format!("timed out waiting for the next block of counter {}", path.as_str());
            Err(Error::new(ErrorCode::Timeout, message).unreachable_if(!context.is_answering(timeout)))
        })
    }
}
