//! The sweep database, with one row per run. An interrupted sweep resumes from it.

use std::path::Path;

use report::batch::SweptRun;
use report::run::Verdict;
use report::sweep_scope::SweepScope;
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension, Result, Row, params};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::output::DATABASE_ID;

pub struct SweepStore(Connection);

/// `result` is the whole run as JSON. The columns before it are for ad hoc queries.
const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS runs (
        scenario TEXT NOT NULL,
        seed INTEGER NOT NULL,
        verdict TEXT NOT NULL,
        fingerprint TEXT NOT NULL,
        violated_invariant TEXT,
        message TEXT,
        failure_key TEXT,
        result TEXT NOT NULL,
        PRIMARY KEY (scenario, seed)
    ) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS scenarios (
        name TEXT PRIMARY KEY,
        digest TEXT NOT NULL,
        scope TEXT NOT NULL
    );
    CREATE TABLE IF NOT EXISTS shard (
        id INTEGER PRIMARY KEY CHECK (id = 1),
        sweep TEXT NOT NULL,
        part INTEGER NOT NULL,
        parts INTEGER NOT NULL,
        is_complete INTEGER NOT NULL
    );";

/// The shard of a sweep that a database holds.
pub struct Shard {
    /// The name of the whole sweep.
    pub sweep: String,
    /// The shard number, starting at 1.
    pub part: u64,
    pub parts: u64,
    pub is_complete: bool,
}

impl SweepStore {
    /// Opens the database at `path`, or an in-memory database if `path` is `None`.
    pub fn open(path: Option<&Path>) -> Result<Self> {
        let connection = match path {
            // The `./` prefix stops SQLite from treating `:memory:` or `file:x` as special names.
            Some(path) => Connection::open(Path::new(".").join(path))?,
            None => Connection::open_in_memory()?,
        };
        // Set the id before switching to WAL mode, so that it is written to the main file's header.
        if connection.pragma_query_value(None, "application_id", |row| row.get(0))
            != Ok(DATABASE_ID)
        {
            connection.pragma_update(None, "application_id", DATABASE_ID)?;
        }
        // If the process is killed, the runs since the last commit are lost and run again on
        // resume.
        connection.pragma_update(None, "journal_mode", "WAL")?;
        connection.pragma_update(None, "synchronous", "NORMAL")?;
        connection.execute_batch(SCHEMA)?;
        Ok(Self(connection))
    }

    /// Records the digest of a scenario's inputs. Returns `false` if earlier runs used a different
    /// digest.
    pub fn register(&self, scenario: &str, digest: &str, scope: &SweepScope) -> Result<bool> {
        let insert = "INSERT INTO scenarios VALUES (?1, ?2, ?3) ON CONFLICT DO NOTHING";
        self.0.execute(insert, params![scenario, digest, to_json(scope)])?;
        let select = "SELECT digest = ?2 FROM scenarios WHERE name = ?1";
        self.0.query_row(select, params![scenario, digest], |row| row.get(0))
    }

    pub fn set_shard(&self, shard: &Shard) -> Result<()> {
        let Shard { sweep, part, parts, is_complete } = shard;
        let values = params![sweep, part.cast_signed(), parts.cast_signed(), is_complete];
        self.0.execute("INSERT OR REPLACE INTO shard VALUES (1, ?, ?, ?, ?)", values).map(drop)
    }

    /// Returns the stored shard, or `None` if the sweep has not started.
    pub fn shard(&self) -> Result<Option<Shard>> {
        self.0.query_row("SELECT * FROM shard", [], read_shard).optional()
    }

    pub fn add(&mut self, runs: &[SweptRun]) -> Result<()> {
        let transaction = self.0.transaction()?;
        {
            let insert = "INSERT OR REPLACE INTO runs VALUES (?,?,?,?,?,?,?,?)";
            let mut insert = transaction.prepare(insert)?;
            for run in runs {
                let verdict = match run.verdict {
                    Verdict::Pass => "pass",
                    Verdict::Inconclusive => "inconclusive",
                    Verdict::Fail => "fail",
                };
                let failure = run.failures.first();
                insert.execute(params![
                    run.scenario,
                    run.seed.cast_signed(),
                    verdict,
                    run.fingerprint,
                    failure.map(|failure| &failure.invariant),
                    failure.map(|failure| &failure.message),
                    failure.map(|failure| &failure.key),
                    to_json(run),
                ])?;
            }
        }
        transaction.commit()
    }

    /// All runs so far, ordered by seed.
    pub fn runs(&self) -> Result<Vec<SweptRun>> {
        let mut select = self.0.prepare("SELECT * FROM runs ORDER BY seed, scenario")?;
        select.query_map([], |row| from_json(row, "result"))?.collect()
    }

    /// The title of each scenario, and what its runs are checked for.
    pub fn scopes(&self) -> Result<Vec<(String, SweepScope)>> {
        let mut select = self.0.prepare("SELECT * FROM scenarios ORDER BY name")?;
        select.query_map([], |row| Ok((row.get("name")?, from_json(row, "scope")?)))?.collect()
    }
}

fn read_shard(row: &Row<'_>) -> Result<Shard> {
    // SQLite has only signed integers.
    Ok(Shard {
        sweep: row.get("sweep")?,
        part: row.get::<_, i64>("part")?.cast_unsigned(),
        parts: row.get::<_, i64>("parts")?.cast_unsigned(),
        is_complete: row.get("is_complete")?,
    })
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("text and numbers serialise to JSON")
}

fn from_json<T: DeserializeOwned>(row: &Row<'_>, column: &str) -> Result<T> {
    let text: String = row.get(column)?;
    Ok(serde_json::from_str(&text).map_err(|error| FromSqlError::Other(error.into()))?)
}
