//! `postgres-template`: the prepared PostgreSQL database of which each run gets a clone.

use std::str::FromStr;

use crate::application::io::InvalidSyntax;

/// The database from which clones are created and dropped. It cannot be the template, because
/// PostgreSQL does not clone a database that has connections.
pub const MAINTENANCE_DATABASE: &str = "postgres";

/// The parts of the URL. The user, the password and the database are percent-encoded.
pub struct PostgresTemplate {
    pub user: String,
    pub password: Option<String>,
    pub host: String,
    pub port: u16,
    pub database: String,
}

impl FromStr for PostgresTemplate {
    type Err = InvalidSyntax;

    fn from_str(text: &str) -> Result<Self, InvalidSyntax> {
        Self::parse(text).ok_or(InvalidSyntax(
            "write `postgres://USER@HOST:PORT/DATABASE`, without parameters, and with a database \
             other than `postgres`. A colon and a password may follow the user",
        ))
    }
}

impl PostgresTemplate {
    fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix("postgres://").or(text.strip_prefix("postgresql://"))?;
        let (authority, database) = rest.split_once('/')?;
        let (credentials, address) = authority.split_once('@')?;
        let (host, port) = address.rsplit_once(':').unwrap_or((address, "5432"));
        let (user, password) = match credentials.split_once(':') {
            Some((user, password)) => (user, Some(password.to_owned())),
            None => (credentials, None),
        };
        // libpq would take a host with a comma for a list of hosts.
        if [user, host, database].contains(&"")
            || host.contains([',', '@'])
            || rest.contains('?')
            || database == MAINTENANCE_DATABASE
        {
            return None;
        }
        Some(Self {
            user: user.to_owned(),
            password,
            host: host.to_lowercase(),
            port: port.parse().ok()?,
            database: database.to_owned(),
        })
    }
}
