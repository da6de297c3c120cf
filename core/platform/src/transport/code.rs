//! ZooKeeper's numbers: operations (`ZooDefs.OpCode`), error codes (`KeeperException.Code`) and special request numbers.

pub(crate) const CREATE: i32 = 1;
pub(crate) const DELETE: i32 = 2;
pub(crate) const EXISTS: i32 = 3;
pub(crate) const GET_DATA: i32 = 4;
pub(crate) const SET_DATA: i32 = 5;
pub(crate) const GET_ACL: i32 = 6;
pub(crate) const SET_ACL: i32 = 7;
pub(crate) const GET_CHILDREN: i32 = 8;
pub(crate) const SYNC: i32 = 9;
pub(crate) const PING: i32 = 11;
pub(crate) const GET_CHILDREN2: i32 = 12;
pub(crate) const CHECK: i32 = 13;
pub(crate) const MULTI: i32 = 14;
pub(crate) const CREATE2: i32 = 15;
pub(crate) const RECONFIG: i32 = 16;
pub(crate) const REMOVE_WATCHES: i32 = 18;
pub(crate) const CREATE_CONTAINER: i32 = 19;
pub(crate) const CREATE_TTL: i32 = 21;
pub(crate) const MULTI_READ: i32 = 22;
pub(crate) const AUTH: i32 = 100;
pub(crate) const SET_WATCHES: i32 = 101;
pub(crate) const SASL: i32 = 102;
pub(crate) const COUNT_CHILDREN: i32 = 104;
pub(crate) const SET_WATCHES2: i32 = 105;
pub(crate) const ADD_WATCH: i32 = 106;
pub(crate) const CLOSE_SESSION: i32 = -11;
/// The result of a member of a multi that failed.
pub(crate) const ERROR: i32 = -1;

/// The error code of an operation that the server does not know.
pub(crate) const UNIMPLEMENTED: i32 = -6;

/// The error code of a request without permission.
pub(crate) const NOT_AUTHORIZED: i32 = -102;

/// The error code of a create whose ACL is invalid, for example that of the creator in a session without authentication.
pub(crate) const INVALID_ACL: i32 = -114;

/// The number of every watch event.
pub(crate) const EVENT_XID: i32 = -1;
/// The number of every ping.
pub(crate) const PING_XID: i32 = -2;
