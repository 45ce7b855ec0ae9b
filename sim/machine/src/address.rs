//! Addresses of the form `host:port`, read the same way in every environment.

/// The host, without the brackets of an IPv6 address, and the port. `None` without a port from 1.
pub fn split_host_port(address: &str) -> Option<(&str, u16)> {
    let colon = address.bytes().rposition(|byte| byte == b':')?;
    let host = &address[..colon];
    let host = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
    let port = address[colon + 1..].parse().ok().filter(|port| *port != 0)?;
    Some((host, port))
}

/// Whether a listener on this host accepts connections through all interfaces.
pub fn is_unspecified(host: &str) -> bool {
    matches!(host, "" | "0.0.0.0" | "::")
}

/// Whether this name always means the host itself.
pub fn is_loopback(host: &str) -> bool {
    matches!(host, "localhost" | "::1") || host.starts_with("127.")
}
