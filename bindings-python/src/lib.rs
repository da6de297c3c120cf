//! The native module of the Python package `zkcoord`, private to it: handles over the core, and [`op::Op`] to wait for
//! their operations. Arguments are checked, documented and typed on the Python side, in `python/zkcoord/`.

mod block_enter;
mod block_exit;
mod callback;
mod client;
mod completion_queue;
mod counter;
mod election;
mod error;
mod fields;
mod frames;
mod greenlets;
mod group;
mod guard;
mod interpreter;
mod key_path;
mod labels;
mod log;
mod memory_server;
mod miss_guard;
mod multi_mutex;
mod mutex;
mod once;
mod op;
mod options;
mod origin;
mod permit_reservation;
mod pipe;
mod rate_limiter;
mod recipe;
mod reentrant_mutex;
mod run_loop;
mod semaphore;
mod shards;
mod shutdown;
mod stats;
mod striped_counter;
mod value;
mod window_counter;

use pyo3::prelude::*;
use pyo3::wrap_pyfunction;

// Nothing relies on the GIL: all classes are frozen, and their mutable parts are atomic or behind locks of their own.
#[pymodule(gil_used = false)]
fn _zkcoord(module: &Bound<'_, PyModule>) -> PyResult<()> {
    // Before any class is made, which the main interpreter could not use afterwards.
    interpreter::check_is_main(module.py())?;
    // Durations in messages have the unit of Python's arguments.
    zkcoord::TimeUnit::Seconds.use_in_messages();
    module.add("__version__", env!("CARGO_PKG_VERSION"))?;
    add_classes(module)?;
    add_functions(module)
}

fn add_classes(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<client::Client>()?;
    module.add_class::<client::Subscription>()?;
    module.add_class::<completion_queue::CompletionQueue>()?;
    module.add_class::<options::Position>()?;
    module.add_class::<counter::Counter>()?;
    module.add_class::<counter::CounterWatch>()?;
    module.add_class::<counter::UniqueNumbers>()?;
    module.add_class::<election::Election>()?;
    module.add_class::<election::LeaderWatch>()?;
    module.add_class::<group::Group>()?;
    module.add_class::<group::GroupWatch>()?;
    module.add_class::<group::Membership>()?;
    module.add_class::<guard::Guard>()?;
    module.add_class::<guard::LossHandler>()?;
    module.add_class::<memory_server::MemoryServer>()?;
    module.add_class::<miss_guard::LoadTurn>()?;
    module.add_class::<miss_guard::MissGuard>()?;
    module.add_class::<multi_mutex::MultiMutex>()?;
    module.add_class::<mutex::Mutex>()?;
    module.add_class::<once::Once>()?;
    module.add_class::<once::OnceRun>()?;
    module.add_class::<op::Op>()?;
    module.add_class::<rate_limiter::RateLimiter>()?;
    module.add_class::<permit_reservation::PermitReservation>()?;
    module.add_class::<reentrant_mutex::ReentrantMutex>()?;
    module.add_class::<run_loop::RunLoop>()?;
    module.add_class::<run_loop::Work>()?;
    module.add_class::<semaphore::Semaphore>()?;
    module.add_class::<shards::Shards>()?;
    module.add_class::<striped_counter::StripedCounter>()?;
    module.add_class::<value::Value>()?;
    module.add_class::<value::ValueWatch>()?;
    module.add_class::<window_counter::WindowCounter>()
}

fn add_functions(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_function(wrap_pyfunction!(block_exit::exit_block, module)?)?;
    module.add_function(wrap_pyfunction!(callback::forget_running_callbacks, module)?)?;
    module.add_function(wrap_pyfunction!(callback::stop_callbacks, module)?)?;
    module.add_function(wrap_pyfunction!(client::connect, module)?)?;
    module.add_function(wrap_pyfunction!(error::error_table, module)?)?;
    module.add_function(wrap_pyfunction!(key_path::key_path, module)?)?;
    module.add_function(wrap_pyfunction!(log::pass_log_to, module)?)?;
    module.add_function(wrap_pyfunction!(memory_server::expire_with, module)?)?;
    module.add_function(wrap_pyfunction!(options::defaults, module)?)?;
    module.add_function(wrap_pyfunction!(options::requirement, module)?)?;
    module.add_function(wrap_pyfunction!(origin::set_origin, module)?)?;
    module.add_function(wrap_pyfunction!(frames::call_site, module)?)?;
    module.add_function(wrap_pyfunction!(frames::may_move, module)?)?;
    module.add_function(wrap_pyfunction!(frames::describe_line, module)?)?;
    module.add_function(wrap_pyfunction!(shutdown::closed_error_delay, module)?)?;
    module.add_function(wrap_pyfunction!(block_enter::clear_is_bare, module)?)?;
    module.add_function(wrap_pyfunction!(shutdown::drain, module)?)?;
    module.add_function(wrap_pyfunction!(shutdown::shut_down, module)?)?;
    module.add_function(wrap_pyfunction!(stats::success_probability, module)?)
}
