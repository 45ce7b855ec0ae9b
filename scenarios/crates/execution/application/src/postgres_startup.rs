//! Replaces the database in the startup message of a PostgreSQL connection.

use std::io;

use bytes::BytesMut;

/// The codes of SSLRequest and GSSENCRequest.
pub const ENCRYPTION_REQUESTS: [[u8; 4]; 2] = [[4, 210, 22, 47], [4, 210, 22, 48]];
pub const ENCRYPTION_DECLINED: u8 = b'N';
const CANCEL_REQUEST: [u8; 4] = [4, 210, 22, 46];
const MAJOR_VERSION: [u8; 2] = [0, 3];
/// These statements can change the template from a connection to any database.
const DATABASE_STATEMENTS: [&str; 2] = ["DROP DATABASE", "ALTER DATABASE"];

pub struct RedirectedStartup {
    pub message: Vec<u8>,
    /// The database that the client asked for. A CancelRequest has none.
    pub requested: Option<String>,
}

/// Returns `None` if `message` is neither a StartupMessage nor a CancelRequest.
pub fn redirect(message: &[u8], database: &str) -> Option<RedirectedStartup> {
    let (code, parameters) = message.get(4..)?.split_first_chunk::<4>()?;
    if *code == CANCEL_REQUEST {
        return Some(RedirectedStartup { message: message.to_vec(), requested: None });
    }
    if !code.starts_with(&MAJOR_VERSION) {
        return None;
    }

    let mut body = code.to_vec();
    let mut user: &[u8] = &[];
    let mut requested: &[u8] = &[];
    let mut strings = parameters.split(|byte| *byte == 0);
    while let Some(name) = strings.next().filter(|name| !name.is_empty()) {
        let value = strings.next()?;
        if name == b"database" {
            requested = value;
            continue;
        }
        if name == b"user" {
            user = value;
        }
        for string in [name, value] {
            body.extend_from_slice(string);
            body.push(0);
        }
    }
    body.extend_from_slice(format!("database\0{database}\0\0").as_bytes());

    let requested = if requested.is_empty() { user } else { requested };
    Some(RedirectedStartup {
        message: [&(4 + body.len() as u32).to_be_bytes()[..], &body[..]].concat(),
        requested: Some(String::from_utf8_lossy(requested).into_owned()),
    })
}

/// Guards against accidents, such as a migration that recreates its database. The error is phrased
/// to follow the sender's name.
pub fn check_statements(sent: &[u8]) -> Result<(), String> {
    let text = String::from_utf8_lossy(sent).to_ascii_uppercase();
    let text = Vec::from_iter(text.split_ascii_whitespace()).join(" ");
    match DATABASE_STATEMENTS.into_iter().find(|sql| text.contains(*sql)) {
        Some(sql) => Err(format!("sends {sql}, which could change `postgres-template`")),
        None => Ok(()),
    }
}

/// A script's connection, which may lead only to the run's database.
pub struct ScriptSession {
    address: String,
    database: String,
    sent: BytesMut,
    has_started: bool,
}

#[derive(Default)]
pub struct Relayed {
    pub to_server: Vec<u8>,
    pub to_script: Vec<u8>,
}

impl ScriptSession {
    pub fn new(address: &str, database: &str) -> Self {
        Self {
            address: address.to_owned(),
            database: database.to_owned(),
            sent: BytesMut::new(),
            has_started: false,
        }
    }

    /// # Errors
    /// The script's bytes could reach the template, for example through a container engine.
    pub fn relay(&mut self, bytes: &[u8]) -> io::Result<Relayed> {
        let mut relayed = Relayed::default();
        self.sent.extend_from_slice(bytes);
        while !self.has_started {
            // A startup message begins with its length, which is less than 64 KiB.
            let size = match self.sent[..] {
                [0, 0, high, low, ..] => usize::from(u16::from_be_bytes([high, low])),
                [] | [0] | [0, 0, ..] => return Ok(relayed),
                _ => return Err(self.bypass_error()),
            };
            if self.sent.len() < size {
                return Ok(relayed);
            }
            let message = self.sent.split_to(size);
            if ENCRYPTION_REQUESTS.iter().any(|code| message.get(4..) == Some(&code[..])) {
                relayed.to_script.push(ENCRYPTION_DECLINED);
                continue;
            }
            let startup = redirect(&message, &self.database).ok_or_else(|| self.bypass_error())?;
            relayed.to_server = startup.message;
            self.has_started = true;
        }

        check_statements(&self.sent).map_err(|why| io::Error::other(format!("it {why}")))?;
        relayed.to_server.extend_from_slice(&self.sent.split());
        Ok(relayed)
    }

    fn bypass_error(&self) -> io::Error {
        io::Error::other(format!(
            "its connection to {} could bypass the run's clone of `postgres-template`. Connect to \
             PostgreSQL directly and without TLS, and declare other servers as dependencies",
            self.address
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn startup(parameters: &str) -> Vec<u8> {
        let length = char::from(9 + parameters.len() as u8);
        format!("\0\0\0{length}\0\x03\0\0{parameters}\0").into_bytes()
    }

    #[test]
    fn the_database_is_replaced_or_added() {
        for (parameters, requested) in
            [("database\0shop\0user\0me\0", "shop"), ("user\0me\0", "me")]
        {
            let redirected = redirect(&startup(parameters), "clone").expect("the message is valid");
            assert_eq!(redirected.message, startup("user\0me\0database\0clone\0"));
            assert_eq!(redirected.requested.as_deref(), Some(requested));
        }
    }

    #[test]
    fn a_script_is_redirected_after_its_encryption_requests() {
        let mut sent = b"\0\0\0\x08\x04\xd2\x16\x30\0\0\0\x08\x04\xd2\x16\x2f".to_vec();
        sent.extend(startup("database\0shop\0"));
        for size in 1..=sent.len() {
            let mut session = ScriptSession::new("localhost:5432", "clone");
            let mut all = Relayed::default();
            for chunk in sent.chunks(size) {
                let relayed = session.relay(chunk).expect("the messages are valid");
                all.to_script.extend(relayed.to_script);
                all.to_server.extend(relayed.to_server);
            }
            assert_eq!(all.to_script, b"NN");
            assert_eq!(all.to_server, startup("database\0clone\0"));
        }
    }

    #[test]
    fn a_script_cannot_bypass_the_clone() {
        let dropdb = [startup("user\0me\0"), b"Q\0\0\0\x17drop\ndatabase shop\0".to_vec()].concat();
        for sent in [b"POST /containers/db/exec".to_vec(), vec![0x16, 3, 1], vec![0; 4], dropdb] {
            assert!(ScriptSession::new("localhost:5432", "clone").relay(&sent).is_err());
        }
    }
}
