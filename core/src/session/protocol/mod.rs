//! The requests, responses and errors of ZooKeeper, in the terms of this crate. Nothing here sends anything.

mod acl;
mod contact;
mod fault;
mod lateness;
pub(super) mod limits;
mod listing;
mod request;
mod watch;

pub use acl::Acl;
pub(crate) use acl::{AclEntry, NodeAcl};
pub(crate) use contact::Contact;
pub(crate) use fault::{Fault, LinkEnd, MultiFault, Refusal, hexadecimal};
pub(crate) use listing::{Listing, Names, SharedListing};
pub(crate) use request::{Children, Created, Entry, Found, NodeMode, Read, Stat, Write, Written};
pub(crate) use watch::{Notification, Watch, WatchEvent};
