//! The reason for which an attempt is still waiting at its deadline.

use std::borrow::Cow;
use std::fmt;

/// The text for the message of a timeout, and whether the servers or other contenders caused it.
#[derive(Clone, Debug)]
pub(crate) struct WaitReason {
    text: Cow<'static, str>,
    is_unreachable: bool,
}

impl WaitReason {
    pub(crate) const NOT_CONNECTED: WaitReason = WaitReason::unreachable("not connected");
    pub(crate) const NO_ANSWER: WaitReason = WaitReason::unreachable("the server did not answer");

    const fn unreachable(text: &'static str) -> WaitReason {
        WaitReason { text: Cow::Borrowed(text), is_unreachable: true }
    }

    pub(crate) fn contended(text: impl Into<Cow<'static, str>>) -> WaitReason {
        WaitReason { text: text.into(), is_unreachable: false }
    }

    /// Changes the text and keeps the cause.
    pub(crate) fn map_text(self, change: impl FnOnce(&str) -> String) -> WaitReason {
        WaitReason { text: change(&self.text).into(), ..self }
    }

    pub(crate) fn is_unreachable(&self) -> bool {
        self.is_unreachable
    }
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
