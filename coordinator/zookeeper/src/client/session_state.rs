//! The state of a client's session, as used in scenarios.

/// The state of a client's session, as the client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SessionState {
    /// No session has been established yet.
    New,
    /// The session is connected.
    Connected,
    /// The session may still be open, but has no connection.
    Disconnected,
    /// A server reported that the session expired, and no new session has been established.
    Expired,
}

impl SessionState {
    /// All states with their names in scenario files.
    pub const ALL: [(&str, Self); 4] = [
        ("new", Self::New),
        ("connected", Self::Connected),
        ("disconnected", Self::Disconnected),
        ("expired", Self::Expired),
    ];
}
