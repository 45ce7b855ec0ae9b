//! Describes a call to a dependency, or a change to a file.

/// What a call does, as far as the decoder of its protocol can tell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// Opens a connection, or controls a session, a transaction or a cursor.
    Control,
    /// A `SELECT` from a table.
    Select,
    /// A `SELECT` without a known table. It may call a function that stores something.
    BareSelect,
    /// An SQL statement that changes rows. `table` is `None` if its target is not known.
    RowChange {
        table: Option<String>,
    },
    /// Any other SQL statement, such as `COPY` or `TRUNCATE`. It is assumed to write.
    OtherSql {
        table: Option<String>,
    },
    Http,
    /// A request in an unknown protocol.
    Opaque,
    /// Creates a file, or writes to it.
    FileWrite,
    FileRename,
}

impl CallKind {
    pub fn is_file(&self) -> bool {
        matches!(self, Self::FileWrite | Self::FileRename)
    }

    /// Whether the call reads or changes rows, so that it can be the victim of a deadlock.
    pub fn is_row_statement(&self) -> bool {
        matches!(self, Self::Select | Self::BareSelect | Self::RowChange { .. })
    }
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct CallSummary {
    /// Identifies similar calls in reports and faults. A decoder returns `INSERT ledger`, and the
    /// journal has `postgres: INSERT ledger`.
    pub name: String,
    pub kind: CallKind,
}

impl CallSummary {
    pub fn control(name: &str) -> Self {
        Self { name: name.to_owned(), kind: CallKind::Control }
    }
}
