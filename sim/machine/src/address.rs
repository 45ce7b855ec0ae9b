//! Parses `host:port` addresses, consistently across all environments.

/// Splits an address into host and port, stripping the brackets from an IPv6 host. Returns `None`
/// if the port is missing, invalid or 0.
pub fn split_host_port(address: &str) -> Option<(&str, u16)> {
    let colon = address.bytes().rposition(|byte| byte == b':')?;
    let host = &address[..colon];
    let host = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
    let port = address[colon + 1..].parse().ok().filter(|port| *port != 0)?;
    Some((host, port))
}

/// Whether `host` is the wildcard address, which binds a listener to all interfaces.
pub fn is_unspecified(host: &str) -> bool {
    matches!(host, "" | "0.0.0.0" | "::")
}

/// Whether `host` is a loopback name or address.
pub fn is_loopback(host: &str) -> bool {
    matches!(host, "localhost" | "::1") || host.starts_with("127.")
}
