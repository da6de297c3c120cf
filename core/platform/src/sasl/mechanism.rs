//! Hands a [`Login`] to zookeeper-client.
//!
//! zookeeper-client takes no mechanism as an argument. It asks the registry of rsasl for DIGEST-MD5, and gets the one with the highest
//! priority. Ours applies only within [`scope`], so other users of the two crates are not affected. The name is never sent: a ZooKeeper
//! server has one mechanism. So Kerberos takes the same way.

use std::cell::RefCell;
use std::io::{self, Write};

use rsasl::mechanism::{Authentication, MechanismData};
use rsasl::prelude::{Mechanism, Mechname, SessionError, State};
use rsasl::registry::{MECHANISMS, Matches, Named, Side, distributed_slice};

use crate::sasl::digest::NAME;
use crate::sasl::login::Login;

thread_local! {
    static CURRENT: RefCell<Option<Login>> = const { RefCell::new(None) };
}

/// Runs `step` with `login` as the one that the registry hands out on this thread.
pub(crate) fn scope<T>(login: &Login, step: impl FnOnce() -> T) -> T {
    struct Restore(Option<Login>);

    impl Drop for Restore {
        fn drop(&mut self) {
            CURRENT.set(self.0.take());
        }
    }

    let _restore = Restore(CURRENT.replace(Some(login.clone())));
    step()
}

/// The entry of the registry. It has a name of its own, so that `digest.rs` finds zookeeper-client's.
#[distributed_slice(MECHANISMS)]
static REGISTERED: Mechanism = Mechanism::build(
    Mechname::const_new_unchecked(b"X-ZKCOORD"),
    0,
    None,
    None,
    Side::Client,
    |_| CURRENT.with_borrow(Option::is_some).then(Matches::<Step>::name),
    |_| false,
);

/// The mechanism that [`REGISTERED`] selects.
static SELECTED: Mechanism = Mechanism::build(
    NAME,
    usize::MAX,
    Some(|| Ok(Box::new(Step { login: CURRENT.with_borrow(Clone::clone), is_first: true }))),
    None,
    Side::Client,
    |_| None,
    |_| false,
);

/// The next step of an exchange of zookeeper-client.
struct Step {
    login: Option<Login>,
    is_first: bool,
}

impl Named for Step {
    fn mech() -> &'static Mechanism {
        &SELECTED
    }
}

impl Authentication for Step {
    fn step(
        &mut self,
        _session: &mut MechanismData<'_, '_>,
        challenge: Option<&[u8]>,
        writer: &mut dyn Write,
    ) -> Result<State, SessionError> {
        let failed = || io::Error::other("the login has failed, or belongs to an earlier connection");
        let login = self.login.as_ref().ok_or_else(failed)?;
        if std::mem::take(&mut self.is_first) {
            writer.write_all(&login.begin().ok_or_else(failed)?)?;
            return Ok(State::Running);
        }
        let mut response = Vec::new();
        let state = login.respond(challenge.unwrap_or_default(), &mut response).ok_or_else(failed)?;
        writer.write_all(&response)?;
        Ok(state)
    }
}
