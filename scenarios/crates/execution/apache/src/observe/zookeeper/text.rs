//! Numbers and addresses in log messages, file names and configs.

use zookeeper::id::{SessionId, Zxid};

/// The number that follows the last occurrence of `label`.
pub fn number_after(text: &str, label: &str, radix: u32) -> Option<u64> {
    let digits = text.rsplit_once(label)?.1.split(|c: char| !c.is_digit(radix)).next()?;
    u64::from_str_radix(digits, radix).ok()
}

pub fn zxid_after(text: &str, label: &str) -> Option<Zxid> {
    number_after(text, label, 16).map(Zxid)
}

pub fn session_in(text: &str) -> Option<SessionId> {
    Some(SessionId(number_after(text, "session 0x", 16)?.cast_signed()))
}

/// A configured address as it appears in [`process::Activity::Connecting`].
pub fn address_of(host: &str, port: impl std::fmt::Display) -> String {
    format!("{}:{port}", if host == "localhost" { "127.0.0.1" } else { host })
}
