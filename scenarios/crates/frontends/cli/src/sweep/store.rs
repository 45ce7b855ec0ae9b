//! The sweep database, with one row per run. An interrupted sweep resumes from it.

use std::path::Path;

use report::batch::SweptRun;
use report::replay::SIMULATION_REVISION;
use report::run::Verdict;
use report::sweep_scope::SweepScope;
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension, Result, Row, params};
use scenario::stored_format::check_version;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::schema;
use crate::error::CommandError;
use crate::output::DATABASE_ID;

pub struct SweepStore(Connection);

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
    /// Opens the database at `path` for a sweep, or an in-memory database if `path` is `None`.
    pub fn open(path: Option<&Path>) -> Result<Self, CommandError> {
        let mut store = Self::connect(path)?;
        store.prepare_for_writing().map_err(|error| database_error(path, error))?;
        Ok(store)
    }

    /// Opens a database that must not change, even if it has an earlier format.
    pub fn open_for_reading(path: &Path) -> Result<Self, CommandError> {
        let store = Self::connect(Some(path))?;
        schema::migrate_temporarily(&store.0).map_err(|error| database_error(Some(path), error))?;
        Ok(store)
    }

    fn connect(path: Option<&Path>) -> Result<Self, CommandError> {
        let failed = |error| database_error(path, error);
        let Some(path) = path else {
            return Connection::open_in_memory().map(Self).map_err(failed);
        };
        // The `./` prefix stops SQLite from treating `:memory:` or `file:x` as special names.
        let connection = Connection::open(Path::new(".").join(path)).map_err(failed)?;
        check_version(schema::stored_version(&connection).map_err(failed)?, schema::FORMAT)
            .map_err(|error| CommandError::unreadable_format(path, &error, None))?;
        Ok(Self(connection))
    }

    fn prepare_for_writing(&mut self) -> Result<()> {
        let connection = &mut self.0;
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
        schema::migrate(connection)
    }

    /// Records the digest of a scenario's inputs. Returns `false` if earlier runs of this
    /// simulation revision used a different digest.
    pub fn register(&self, scenario: &str, digest: &str, scope: &SweepScope) -> Result<bool> {
        let insert = "INSERT INTO scenarios VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO NOTHING";
        self.0.execute(insert, params![scenario, digest, to_json(scope), SIMULATION_REVISION])?;
        let select = "SELECT digest = ?2 FROM scenarios WHERE name = ?1 AND revision = ?3";
        self.0.query_row(select, params![scenario, digest, SIMULATION_REVISION], |row| row.get(0))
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
            let insert = "INSERT OR REPLACE INTO runs VALUES (?,?,?,?,?,?,?,?,?)";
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
                    SIMULATION_REVISION,
                ])?;
            }
        }
        transaction.commit()
    }

    /// The latest run of each scenario and seed, from any simulation revision, ordered by seed.
    pub fn runs(&self) -> Result<Vec<SweptRun>> {
        // SQLite takes `result` from the row that has the maximum.
        let mut select = self.0.prepare(
            "SELECT result, max(rowid) FROM runs GROUP BY seed, scenario ORDER BY seed, scenario",
        )?;
        select.query_map([], |row| from_json(row, "result"))?.collect()
    }

    /// The runs of this simulation revision, ordered by seed. Other runs may now end differently.
    pub fn current_runs(&self) -> Result<Vec<SweptRun>> {
        let mut select =
            self.0.prepare("SELECT result FROM runs WHERE revision = ? ORDER BY seed, scenario")?;
        select.query_map([SIMULATION_REVISION], |row| from_json(row, "result"))?.collect()
    }

    /// The title of each scenario, and what its latest runs are checked for.
    pub fn scopes(&self) -> Result<Vec<(String, SweepScope)>> {
        let mut select = self
            .0
            .prepare("SELECT name, scope, max(rowid) FROM scenarios GROUP BY name ORDER BY name")?;
        select.query_map([], |row| Ok((row.get("name")?, from_json(row, "scope")?)))?.collect()
    }
}

pub fn database_error(path: Option<&Path>, cause: rusqlite::Error) -> CommandError {
    CommandError::Database { file: path.map(|path| path.display().to_string()), cause }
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
