//! Values.

pub mod stored;

pub mod children;

pub mod value;

pub mod value_watch;
