//! Scenarios of the tests of Curator and kazoo. `README.md` lists them all, with the test that shows each.

mod counters;
mod locks;
mod semaphores;
