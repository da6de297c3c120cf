//! The states that a client reports.

/// The state of a client's connection and session.
///
/// # Examples
/// ```no_run
/// use zkcoord::State;
///
/// # async fn example(client: zkcoord::Client) -> zkcoord::Result<()> {
/// match client.state()? {
///     State::Connected => println!("connected"),
///     State::Suspended => println!("no connection; locks are certain until their lease ends"),
///     State::Expired => println!("every lock is lost; a new session is being opened"),
///     _ => println!("closed"),
/// }
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum State {
    /// The client is connected and its session is live.
    Connected,
    /// The connection is lost, or not yet made. The session may still live, and locks are certainly held until their lease ends.
    Suspended,
    /// The session has ended, and every lock with it. A new session is being opened.
    Expired,
    /// The client is closed and does not connect again.
    Closed,
}

impl State {
    /// Returns the name that the state has in every language: `connected`, `suspended`, `expired` or `closed`.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::State;
    ///
    /// assert_eq!(State::Suspended.name(), "suspended");
    /// ```
    pub const fn name(self) -> &'static str {
        match self {
            State::Connected => "connected",
            State::Suspended => "suspended",
            State::Expired => "expired",
            State::Closed => "closed",
        }
    }
}
