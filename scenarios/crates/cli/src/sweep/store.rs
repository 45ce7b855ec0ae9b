//! The sweep database, with one row per run. An interrupted sweep resumes from it.

use std::path::Path;

use render::sweep::SweptRun;
use report::run::Verdict;
use rusqlite::types::FromSqlError;
use rusqlite::{Connection, OptionalExtension, Result, Row, params};

use crate::output::DATABASE_ID;

pub struct SweepStore(Connection);

const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS runs (
        scenario TEXT NOT NULL,
        seed INTEGER NOT NULL,
        verdict TEXT NOT NULL,
        fingerprint TEXT NOT NULL,
        violated_invariant TEXT,
        message TEXT,
        failure_key TEXT NOT NULL,
        coverage_points TEXT NOT NULL,
        events INTEGER NOT NULL,
        simulated_seconds REAL NOT NULL,
        cpu_seconds REAL NOT NULL,
        reproduce TEXT NOT NULL,
        known_failure TEXT,
        report_command TEXT,
        known TEXT NOT NULL,
        impact TEXT NOT NULL,
        not_evaluated TEXT NOT NULL,
        partly_evaluated TEXT NOT NULL,
        exemptions TEXT NOT NULL,
        PRIMARY KEY (scenario, seed)
    ) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS scenarios (name TEXT PRIMARY KEY, digest TEXT NOT NULL);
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

const VERDICTS: [(&str, Verdict); 3] =
    [("pass", Verdict::Pass), ("inconclusive", Verdict::Inconclusive), ("fail", Verdict::Fail)];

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
    pub fn register(&self, scenario: &str, digest: &str) -> Result<bool> {
        let insert = "INSERT INTO scenarios VALUES (?1, ?2) ON CONFLICT DO NOTHING";
        self.0.execute(insert, params![scenario, digest])?;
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
        let read = |row: &Row<'_>| {
            Ok(Shard {
                sweep: row.get("sweep")?,
                part: row.get::<_, i64>("part")?.cast_unsigned(),
                parts: row.get::<_, i64>("parts")?.cast_unsigned(),
                is_complete: row.get("is_complete")?,
            })
        };
        self.0.query_row("SELECT * FROM shard", [], read).optional()
    }

    pub fn add(&mut self, runs: &[SweptRun]) -> Result<()> {
        let transaction = self.0.transaction()?;
        {
            let insert =
                "INSERT OR REPLACE INTO runs VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)";
            let mut insert = transaction.prepare(insert)?;
            for run in runs {
                let verdict = VERDICTS.iter().find(|(_, verdict)| *verdict == run.verdict);
                let (invariant, message) = run.failure.clone().unzip();
                insert.execute(params![
                    run.scenario,
                    run.seed.cast_signed(),
                    verdict.map_or("", |(name, _)| name),
                    run.fingerprint,
                    invariant,
                    message,
                    run.failure_key,
                    run.coverage_points.join(" "),
                    run.events.cast_signed(),
                    run.simulated_seconds,
                    run.cpu_seconds,
                    run.reproduce,
                    run.known_failure,
                    run.report_command,
                    serde_json::to_string(&run.known).expect("strings serialise to JSON"),
                    serde_json::to_string(&run.impact).expect("numbers serialise to JSON"),
                    run.not_evaluated.join(" "),
                    run.partly_evaluated.join(" "),
                    run.exemptions.join(" "),
                ])?;
            }
        }
        transaction.commit()
    }

    /// All runs so far, ordered by seed.
    pub fn runs(&self) -> Result<Vec<SweptRun>> {
        let mut select = self.0.prepare("SELECT * FROM runs ORDER BY seed, scenario")?;
        select.query_map([], read)?.collect()
    }
}

fn read(row: &Row<'_>) -> Result<SweptRun> {
    let verdict: String = row.get("verdict")?;
    let verdict = VERDICTS.iter().find(|(name, _)| *name == verdict);
    let (invariant, message): (Option<String>, Option<String>) =
        (row.get("violated_invariant")?, row.get("message")?);
    let words = |column| {
        let text: String = row.get(column)?;
        Result::<_>::Ok(text.split_whitespace().map(str::to_owned).collect())
    };
    let known = serde_json::from_str(&row.get::<_, String>("known")?);
    let known = known.map_err(|error| FromSqlError::Other(error.into()))?;
    let impact = serde_json::from_str(&row.get::<_, String>("impact")?);
    Ok(SweptRun {
        impact: impact.map_err(|error| FromSqlError::Other(error.into()))?,
        scenario: row.get("scenario")?,
        seed: row.get::<_, i64>("seed")?.cast_unsigned(),
        verdict: verdict.map_or(Verdict::Fail, |(_, verdict)| *verdict),
        fingerprint: row.get("fingerprint")?,
        failure: invariant.zip(message),
        known_failure: row.get("known_failure")?,
        report_command: row.get("report_command")?,
        known,
        failure_key: row.get("failure_key")?,
        coverage_points: words("coverage_points")?,
        not_evaluated: words("not_evaluated")?,
        partly_evaluated: words("partly_evaluated")?,
        exemptions: words("exemptions")?,
        events: row.get::<_, i64>("events")?.cast_unsigned(),
        simulated_seconds: row.get("simulated_seconds")?,
        cpu_seconds: row.get("cpu_seconds")?,
        reproduce: row.get("reproduce")?,
    })
}
