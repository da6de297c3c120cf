//! Groups.

pub mod members;

pub mod membership;

pub mod group;
