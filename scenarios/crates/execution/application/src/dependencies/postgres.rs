//! Finds the calls and the ends of their responses in PostgreSQL's frontend/backend protocol,
//! version 3.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};

use crate::call::{CallKind, CallSummary};
use crate::postgres_startup::ENCRYPTION_REQUESTS;

/// The commands that store nothing themselves. `PING` stands for an empty query.
const CONTROL_COMMANDS: [&str; 17] = [
    "BEGIN",
    "START",
    "COMMIT",
    "END",
    "ROLLBACK",
    "ABORT",
    "SAVEPOINT",
    "RELEASE",
    "LOCK",
    "SET",
    "RESET",
    "SHOW",
    "DISCARD",
    "DEALLOCATE",
    "LISTEN",
    "UNLISTEN",
    "PING",
];
/// A message's type and length.
const HEADER_BYTES: usize = 5;
/// What a server sends when it shuts down, before it closes the connection.
const SHUTDOWN_FIELDS: &[u8] =
    b"SFATAL\0VFATAL\0C57P01\0Mterminating connection due to administrator command\0\0";

/// The types of the client's messages.
mod frontend {
    pub const BIND: u8 = b'B';
    pub const CLOSE: u8 = b'C';
    pub const COPY_DONE: u8 = b'c';
    pub const COPY_FAIL: u8 = b'f';
    pub const DESCRIBE: u8 = b'D';
    pub const EXECUTE: u8 = b'E';
    pub const FUNCTION_CALL: u8 = b'F';
    pub const PARSE: u8 = b'P';
    pub const PASSWORD: u8 = b'p';
    pub const QUERY: u8 = b'Q';
    pub const SYNC: u8 = b'S';
}

/// The types of the server's messages.
mod backend {
    pub const AUTHENTICATION: u8 = b'R';
    pub const COPY_BOTH: u8 = b'W';
    pub const COPY_IN: u8 = b'G';
    pub const ERROR: u8 = b'E';
    pub const KEY_DATA: u8 = b'K';
    pub const READY_FOR_QUERY: u8 = b'Z';
    /// ParseComplete, BindComplete, CloseComplete, RowDescription, NoData, CommandComplete,
    /// EmptyQueryResponse and PortalSuspended. Each ends the result of one client message.
    pub const RESULTS: &[u8] = b"123TnCIs";
}

/// The message that completes a response.
#[derive(Clone, Copy, Default)]
enum ResponseEnd {
    /// ReadyForQuery, or a request for credentials or COPY data.
    #[default]
    Ready,
    /// After Flush: an error, or the last of this many results.
    Results(usize),
}

#[derive(Default)]
pub struct PostgresSession {
    has_started: bool,
    /// The summary of each prepared statement, by name.
    statements: BTreeMap<String, CallSummary>,
    end: ResponseEnd,
    pub is_in_transaction: bool,
}

pub enum PostgresCall {
    /// A request for encryption, which is declined so that the calls stay readable.
    Encryption,
    /// Messages that need no response, such as Terminate.
    OneWay(Bytes),
    /// The summary is `None` for a call that executes nothing.
    Request { summary: Option<CallSummary>, bytes: Bytes },
}

struct PostgresMessage<'a> {
    kind: u8,
    body: &'a [u8],
    /// Includes the header.
    size: usize,
}

/// The first message, if it is complete.
fn first_message(bytes: &[u8]) -> Option<PostgresMessage<'_>> {
    // The length counts itself, but not the type.
    let size = 1 + u32::from_be_bytes(*bytes.get(1..)?.first_chunk()?) as usize;
    Some(PostgresMessage { kind: bytes[0], body: bytes.get(HEADER_BYTES..size)?, size })
}

/// One of the null-terminated strings with which a message body starts.
fn nth_string(body: &[u8], index: usize) -> Cow<'_, str> {
    String::from_utf8_lossy(body.split(|byte| *byte == 0).nth(index).unwrap_or_default())
}

fn is_identifier_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_' || !letter.is_ascii()
}

/// Skips the rest of a `/*` comment. Such comments can be nested.
fn skip_block_comment(mut sql: &str) -> Option<&str> {
    let mut depth = 1;
    while depth > 0 {
        if let Some(rest) = sql.strip_prefix("/*") {
            depth += 1;
            sql = rest;
        } else if let Some(rest) = sql.strip_prefix("*/") {
            depth -= 1;
            sql = rest;
        } else {
            sql = &sql[sql.chars().next()?.len_utf8()..];
        }
    }
    Some(sql)
}

/// Skips the rest of an `E'` string, in which both `\'` and `''` stand for a quote.
fn skip_escape_string(sql: &str) -> Option<&str> {
    let mut letters = sql.chars();
    loop {
        match letters.next()? {
            '\'' if !letters.as_str().starts_with('\'') => return Some(letters.as_str()),
            '\'' | '\\' => {
                letters.next();
            }
            _ => {}
        }
    }
}

/// Skips one comment, quoted text, word or other character. `None` if it is not terminated.
fn skip_token(sql: &str) -> Option<&str> {
    let first = sql.chars().next()?;
    let rest = &sql[first.len_utf8()..];
    match first {
        '-' if rest.starts_with('-') => Some(rest.split_once(['\n', '\r'])?.1),
        '/' if rest.starts_with('*') => skip_block_comment(&rest[1..]),
        'E' | 'e' if rest.starts_with('\'') => skip_escape_string(&rest[1..]),
        '\'' | '"' => Some(rest.split_once(first)?.1),
        '$' => {
            let Some(body) = rest.trim_start_matches(is_identifier_char).strip_prefix('$') else {
                return Some(rest);
            };
            let delimiter = &sql[..sql.len() - body.len()];
            Some(body.split_once(delimiter)?.1)
        }
        _ if is_identifier_char(first) => {
            Some(rest.trim_start_matches(|letter| is_identifier_char(letter) || letter == '$'))
        }
        _ => Some(rest),
    }
}

/// The non-empty statements of a query, without comments. Clients write values into a simple query,
/// so not every `;` ends a statement.
fn split_statements(mut sql: &str) -> Vec<String> {
    let mut statements = Vec::new();
    let mut statement = String::new();
    while !sql.is_empty() {
        let rest = skip_token(sql).unwrap_or_default();
        let token = &sql[..sql.len() - rest.len()];
        if token == ";" {
            statements.push(std::mem::take(&mut statement));
        } else if token.starts_with("--") || token.starts_with("/*") {
            statement.push(' ');
        } else {
            statement.push_str(token);
        }
        sql = rest;
    }
    statements.push(statement);
    statements.retain(|statement| !statement.trim().is_empty());
    statements
}

/// Summarizes a simple query, which may have several statements: `BEGIN; UPDATE ledger`.
fn summarize_query(sql: &str) -> CallSummary {
    let statements = split_statements(sql);
    if statements.len() <= 1 {
        return summarize(sql);
    }

    combine(statements.iter().map(|statement| summarize(statement)))
}

/// Summarizes the statements that a client sends before it waits for a response.
fn summarize_pipeline(mut statements: Vec<CallSummary>) -> Option<CallSummary> {
    // A batch binds one statement many times.
    statements.dedup();
    let (last, earlier) = statements.split_last()?;

    // Drivers send BEGIN together with the first statement, which keeps its name and table.
    let is_only_work = last.kind != CallKind::Control
        && earlier.iter().all(|statement| statement.kind == CallKind::Control);
    if is_only_work { statements.pop() } else { Some(combine(statements)) }
}

/// Summarizes several statements as one call. If any of them writes, the call counts as a write to
/// an unknown table.
fn combine(statements: impl IntoIterator<Item = CallSummary>) -> CallSummary {
    let mut names = Vec::new();
    let mut kinds = Vec::new();
    for CallSummary { name, kind } in statements {
        // Batches of different sizes are similar calls, so they get the same name.
        if !names.contains(&name) {
            names.push(name);
        }
        kinds.push(kind);
    }

    let kind = if kinds.iter().any(|kind| matches!(kind, CallKind::RowChange { .. })) {
        CallKind::RowChange { table: None }
    } else if kinds.iter().any(|kind| matches!(kind, CallKind::OtherSql { .. })) {
        CallKind::OtherSql { table: None }
    } else if kinds.contains(&CallKind::BareSelect) {
        CallKind::BareSelect
    } else if kinds.contains(&CallKind::Select) {
        CallKind::Select
    } else {
        CallKind::Control
    };
    CallSummary { name: names.join("; "), kind }
}

/// Reduces a statement to its command and first table, such as `INSERT ledger`.
fn summarize(sql: &str) -> CallSummary {
    let sql = sql
        .trim_start()
        .strip_prefix("/*")
        .and_then(|rest| rest.split_once("*/"))
        .map_or(sql, |(_, rest)| rest);
    let lines = sql.lines().filter(|line| !line.trim_start().starts_with("--"));
    let mut words = lines
        .flat_map(|line| line.split([' ', '\t', '(', ')', ';', ',']))
        .filter(|word| !word.is_empty());
    let command = words.next().unwrap_or("ping").to_uppercase();

    let mut has_into = false;
    if !matches!(command.as_str(), "UPDATE" | "COPY" | "CALL") {
        for word in words.by_ref() {
            has_into = word.eq_ignore_ascii_case("into");
            if has_into || word.eq_ignore_ascii_case("from") {
                break;
            }
        }
    }

    let Some(table) = words.next() else {
        let kind = match command.as_str() {
            "SELECT" => CallKind::BareSelect,
            other if CONTROL_COMMANDS.contains(&other) => CallKind::Control,
            _ => CallKind::OtherSql { table: None },
        };
        return CallSummary { name: command, kind };
    };

    let table = table.replace('"', "");
    let name = format!("{command} {table}");
    let kind = match command.as_str() {
        "SELECT" if !has_into => CallKind::Select,
        "SELECT" | "INSERT" | "UPDATE" | "DELETE" | "MERGE" | "CALL" => {
            CallKind::RowChange { table: Some(table) }
        }
        // The first table need not be the one that the statement changes.
        "WITH" => CallKind::RowChange { table: None },
        "COPY" => CallKind::OtherSql { table: Some(table) },
        "DECLARE" | "FETCH" => CallKind::Control,
        _ => CallKind::OtherSql { table: None },
    };
    CallSummary { name, kind }
}

/// Whether the message has the length and the code of a CancelRequest.
pub fn is_cancel_request(message: &[u8]) -> bool {
    matches!(message, [0, 0, _, _, 4, 210, 22, 46, ..])
}

pub fn shutdown_error() -> Vec<u8> {
    encode_message(backend::ERROR, SHUTDOWN_FIELDS)
}

fn encode_message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind], &(4 + body.len() as u32).to_be_bytes()[..], body].concat()
}

impl PostgresSession {
    /// Takes the client's messages up to the first one after which it can expect a response.
    pub fn next_call(&mut self, sent: &mut BytesMut) -> Option<PostgresCall> {
        if !self.has_started {
            // A startup message has a length, but no type.
            let size = u32::from_be_bytes(*sent.first_chunk()?) as usize;
            let body = sent.get(4..size)?;
            self.has_started = !ENCRYPTION_REQUESTS.iter().any(|code| code == body);
            let bytes = sent.split_to(size).freeze();
            if !self.has_started {
                return Some(PostgresCall::Encryption);
            }
            let summary = Some(CallSummary::control("connect"));
            return Some(PostgresCall::Request { summary, bytes });
        }

        let mut length = 0;
        let mut results = 0;
        let mut pipeline = Vec::new();
        self.end = loop {
            let PostgresMessage { kind, body, size } = first_message(&sent[length..])?;
            length += size;
            match kind {
                frontend::PARSE => {
                    let name = nth_string(body, 0).into_owned();
                    self.statements.insert(name, summarize(&nth_string(body, 1)));
                }
                // The statement's name follows the portal's.
                frontend::BIND => {
                    if let Some(statement) = self.statements.get(&*nth_string(body, 1)) {
                        pipeline.push(statement.clone());
                    }
                }
                frontend::QUERY => pipeline.push(summarize_query(&nth_string(body, 0))),
                frontend::COPY_DONE => pipeline.push(CallSummary::control("end of COPY")),
                _ => {}
            }
            match kind {
                frontend::PARSE
                | frontend::BIND
                | frontend::DESCRIBE
                | frontend::EXECUTE
                | frontend::CLOSE => results += 1,
                frontend::QUERY | frontend::SYNC | frontend::FUNCTION_CALL | frontend::PASSWORD => {
                    break ResponseEnd::Ready;
                }
                frontend::COPY_DONE | frontend::COPY_FAIL => break ResponseEnd::Results(1),
                _ if results > 0 => break ResponseEnd::Results(results),
                _ => return Some(PostgresCall::OneWay(sent.split_to(length).freeze())),
            }
        };

        let summary = summarize_pipeline(pipeline);
        Some(PostgresCall::Request { summary, bytes: sent.split_to(length).freeze() })
    }

    /// A query that replaces the current call, if that is possible. The server responds as if the
    /// call had failed, and aborts the transaction.
    pub fn error_query(&self, code: &str, message: &str) -> Option<Bytes> {
        if !self.has_started || !matches!(self.end, ResponseEnd::Ready) {
            return None;
        }
        let sql = format!("DO $$BEGIN RAISE '{message}' USING ERRCODE = '{code}'; END$$\0");
        Some(encode_message(frontend::QUERY, sql.as_bytes()).into())
    }

    /// Takes the server's complete messages, and returns whether they end the current response.
    pub fn take_messages(&mut self, received: &mut BytesMut, output: &mut Vec<u8>) -> bool {
        let mut is_complete = false;
        while let Some(PostgresMessage { kind, body, size }) = first_message(received) {
            is_complete |= match (kind, &mut self.end) {
                (backend::READY_FOR_QUERY, _) => {
                    // The status is idle (I), in a transaction (T), or in a failed one (E).
                    self.is_in_transaction = body != b"I";
                    true
                }
                // AuthenticationOk and AuthenticationSASLFinal are followed by more messages.
                (backend::AUTHENTICATION, _) => !matches!(body.get(3), Some(0 | 12)),
                (backend::COPY_IN | backend::COPY_BOTH, _)
                | (backend::ERROR, ResponseEnd::Results(_)) => true,
                (_, ResponseEnd::Results(left)) if backend::RESULTS.contains(&kind) => {
                    *left = left.saturating_sub(1);
                    *left == 0
                }
                _ => false,
            };

            let mut bytes = received.split_to(size);
            // BackendKeyData is random, and only serves to cancel a query.
            if kind == backend::KEY_DATA {
                bytes[HEADER_BYTES..].fill(1);
            }
            output.extend_from_slice(&bytes);
        }
        is_complete
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode(messages: &[&str]) -> BytesMut {
        let encoded = messages.iter().map(|text| {
            let (kind, body) = text.as_bytes().split_at(1);
            [kind, &(4 + body.len() as u32).to_be_bytes(), body].concat()
        });
        encoded.flatten().collect()
    }

    #[test]
    fn a_statement_is_a_write_unless_it_is_known_not_to_be() {
        let ledger = Some("ledger".to_owned());
        for (sql, expected) in [
            ("select * from ledger", CallKind::Select),
            ("select charge(1)", CallKind::BareSelect),
            ("rollback", CallKind::Control),
            ("delete from ledger", CallKind::RowChange { table: ledger.clone() }),
            ("select 1 into ledger", CallKind::RowChange { table: ledger }),
            (
                "with a as (select from b) insert into c table a",
                CallKind::RowChange { table: None },
            ),
            ("truncate ledger", CallKind::OtherSql { table: None }),
        ] {
            assert_eq!(summarize(sql).kind, expected, "{sql}");
        }
    }

    fn kind_of_query(sql: &str) -> CallKind {
        let mut session = PostgresSession { has_started: true, ..Default::default() };
        match session.next_call(&mut encode(&[&format!("Q{sql}\0")])) {
            Some(PostgresCall::Request { summary: Some(summary), .. }) => summary.kind,
            _ => panic!("{sql} is a complete call"),
        }
    }

    #[test]
    fn a_query_is_a_write_if_any_of_its_statements_is() {
        for sql in [
            "BEGIN; UPDATE ledger SET n = 1; COMMIT",
            "SET lock_timeout = 1; UPDATE ledger SET n = 1",
            "SELECT 1; DELETE FROM ledger",
            "DELETE FROM ledger; DELETE FROM outbox",
        ] {
            assert_eq!(kind_of_query(sql), CallKind::RowChange { table: None }, "{sql}");
        }
        assert_eq!(kind_of_query("BEGIN; TRUNCATE ledger"), CallKind::OtherSql { table: None });
        assert_eq!(kind_of_query("SELECT * FROM ledger; SELECT charge(1)"), CallKind::BareSelect);
        assert_eq!(kind_of_query("BEGIN; SELECT * FROM ledger"), CallKind::Select);
        assert_eq!(kind_of_query("BEGIN; SET lock_timeout = 1; -- done"), CallKind::Control);
    }

    #[test]
    fn a_pipeline_is_a_write_if_any_of_its_statements_is() {
        let update = "UPDATE ledger SET n = 1";
        for (statements, name, table) in [
            ([update, "COMMIT"], "UPDATE ledger; COMMIT", None),
            ([update, "DELETE FROM outbox"], "UPDATE ledger; DELETE outbox", None),
            (["BEGIN", update], "UPDATE ledger", Some("ledger")),
            ([update, update], "UPDATE ledger", Some("ledger")),
        ] {
            let mut sent = BytesMut::new();
            for sql in statements {
                sent.extend_from_slice(&encode(&[&format!("P\0{sql}\0"), "B\0\0", "E"]));
            }
            sent.extend_from_slice(&encode(&["S"]));

            let mut session = PostgresSession { has_started: true, ..Default::default() };
            let Some(PostgresCall::Request { summary: Some(summary), .. }) =
                session.next_call(&mut sent)
            else {
                panic!("{statements:?} is a complete call");
            };
            assert_eq!(summary.name, name);
            assert_eq!(summary.kind, CallKind::RowChange { table: table.map(str::to_owned) });
        }
    }

    #[test]
    fn quotes_and_comments_neither_end_nor_hide_a_statement() {
        for value in [
            "'é;''b'",
            r"'\'",
            r"E'a''\';b'",
            "\"a;'b\"",
            "$x$;$$'$x$",
            "a$b$",
            "1 -- ;'\n",
            "1 /* /* */ ;' */",
        ] {
            let read = format!("SELECT * FROM ledger WHERE id = {value};");
            assert_eq!(kind_of_query(&read), CallKind::Select, "{read}");
            let write = format!("{read} DELETE FROM ledger");
            assert_eq!(kind_of_query(&write), CallKind::RowChange { table: None }, "{write}");
        }
    }

    #[test]
    fn a_call_and_its_response_end_at_their_last_messages() {
        let mut session = PostgresSession { has_started: true, ..Default::default() };
        let insert = "Ps1\0/* a */ insert into \"ledger\"(id) values ($1)\0";
        for (request, expected, response) in [
            (&["Qbegin;\0"][..], Some("BEGIN"), &["C", "ZT"][..]),
            (&[insert, "DSs1\0", "H"], None, &["1", "t", "n"]),
            (&["B\0s1\0", "E", "S"], Some("INSERT ledger"), &["2", "E", "ZE"]),
        ] {
            assert!(session.next_call(&mut encode(&request[..request.len() - 1])).is_none());
            let Some(PostgresCall::Request { summary, .. }) =
                session.next_call(&mut encode(request))
            else {
                panic!("{request:?} is a complete call");
            };
            assert_eq!(summary.map(|summary| summary.name).as_deref(), expected);
            let mut take = |text| session.take_messages(&mut encode(&[text]), &mut Vec::new());
            assert_eq!(response.iter().position(|text| take(text)), Some(response.len() - 1));
            assert!(session.is_in_transaction);
        }
    }
}
