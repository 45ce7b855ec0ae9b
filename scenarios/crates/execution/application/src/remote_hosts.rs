//! Decides which real servers a test may reach. A test writes to its dependencies and resets them,
//! so a server on another machine needs the user's consent.

use std::fmt;
use std::net::IpAddr;

use scenario::application::Application;
use scenario::application_io::{Dependency, DependencyServer};
use scenario::application_secrets::expand_variables;

/// A host that is not this machine, and that the user has not allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteHost(String);

impl fmt::Display for RemoteHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(host) = self;
        write!(
            f,
            "{host} is a remote host, and the test could change its data. If that data is \
             disposable, pass `--allow-host {host}`"
        )
    }
}

impl std::error::Error for RemoteHost {}

/// `address` is `host:port`, or the path of a Unix socket.
pub(crate) fn check_host(address: &str, application: &Application) -> Result<(), RemoteHost> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    let is_local =
        address.starts_with('/') || host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback());
    if is_local || application.allowed_hosts.iter().any(|name| name.eq_ignore_ascii_case(host)) {
        return Ok(());
    }
    Err(RemoteHost(host.to_owned()))
}

/// Checks the servers behind an application's dependencies. Invalid entries are reported when the
/// application starts.
///
/// # Errors
/// The first host that is neither local nor in [`Application::allowed_hosts`].
pub fn check_dependencies(application: &Application) -> Result<(), RemoteHost> {
    for entry in application.process.dependencies.iter().flat_map(|entry| expand_variables(entry)) {
        if let Ok(Dependency { server: DependencyServer::Real(address), .. }) = entry.parse() {
            check_host(&address, application)?;
        }
    }
    Ok(())
}
