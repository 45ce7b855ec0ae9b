//! The tables of the sweep database, and their migration from earlier formats.
//!
//! SQLite's `user_version` holds the format. It is 0 in formats 1 and 2, whose columns differ.

use rusqlite::{Connection, Result, TransactionBehavior};

pub const FORMAT: u32 = 3;

/// `result` is the whole run as JSON. The columns before it are for ad hoc queries. `revision` is
/// the simulation revision, so a seed has a row for each revision that has run it.
const TABLES: &str = "
    CREATE TABLE runs (
        scenario TEXT NOT NULL,
        seed INTEGER NOT NULL,
        verdict TEXT NOT NULL,
        fingerprint TEXT NOT NULL,
        violated_invariant TEXT,
        message TEXT,
        failure_key TEXT,
        result TEXT NOT NULL,
        revision TEXT NOT NULL,
        UNIQUE (scenario, seed, revision)
    );
    CREATE TABLE scenarios (
        name TEXT NOT NULL,
        digest TEXT NOT NULL,
        scope TEXT NOT NULL,
        revision TEXT NOT NULL,
        UNIQUE (name, revision)
    );";

/// This table is the same in all formats.
const SHARD_TABLE: &str = "
    CREATE TABLE shard (
        id INTEGER PRIMARY KEY CHECK (id = 1),
        sweep TEXT NOT NULL,
        part INTEGER NOT NULL,
        parts INTEGER NOT NULL,
        is_complete INTEGER NOT NULL
    );";

/// A format before 3, with the queries that return its rows in the columns of [`TABLES`].
struct EarlierFormat {
    version: u32,
    runs: &'static str,
    scenarios: &'static str,
}

/// Format 1 has one failure per run, and separates names with spaces. Its sweeps did not record
/// their scope, and did not apply a scenario's expectations.
const FORMAT_1: EarlierFormat = EarlierFormat {
    version: 1,
    runs: r#"
        SELECT scenario, seed, verdict, fingerprint, violated_invariant, message,
            nullif(failure_key, ''),
            json_object(
                'scenario', scenario,
                'seed', json(printf('%llu', seed)),
                'verdict', verdict,
                'fingerprint', fingerprint,
                'failures', json(iif(verdict = 'pass', '[]', json_array(json_object(
                    'class', CASE
                        WHEN verdict = 'inconclusive' THEN 'inconclusive'
                        WHEN violated_invariant IN ('expect', 'outage', 'data-loss')
                            THEN 'expectation'
                        WHEN report_command IS NULL OR known_failure IS NOT NULL THEN 'explained'
                        ELSE 'unexplained' END,
                    'key', failure_key,
                    'invariant', coalesce(nullif(violated_invariant, ''), 'inconclusive'),
                    'message', coalesce(message, ''),
                    'known_issue', known_failure)))),
                'report_command', report_command,
                'known', json(known),
                'coverage_points',
                    json(replace('["' || replace(coverage_points, ' ', '","') || '"]', '""', '')),
                'not_evaluated',
                    json(replace('["' || replace(not_evaluated, ' ', '","') || '"]', '""', '')),
                'partly_evaluated',
                    json(replace('["' || replace(partly_evaluated, ' ', '","') || '"]', '""', '')),
                'exemptions',
                    json(replace('["' || replace(exemptions, ' ', '","') || '"]', '""', '')),
                'impact', json_insert(impact, '$.had_log_gap', json('false')),
                'events', events,
                'simulated_seconds', simulated_seconds,
                'cpu_seconds', cpu_seconds,
                'reproduce', reproduce),
            'unknown'"#,
    scenarios: r#"
        SELECT name, digest, '{"expectations": [], "not_applicable": [], "sometimes": [],
            "faults": "not recorded", "has_own_clients": false}', 'unknown'"#,
};

const FORMAT_2: EarlierFormat = EarlierFormat {
    version: 2,
    runs: "SELECT scenario, seed, verdict, fingerprint, violated_invariant, message, failure_key,
        result, 'unknown'",
    scenarios: "SELECT name, digest, scope, 'unknown'",
};

/// The value of `user_version`.
pub fn stored_version(connection: &Connection) -> Result<u32> {
    connection.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// The format of a database without a `user_version`, or `None` if it has no tables yet.
fn earlier_format(connection: &Connection) -> Result<Option<EarlierFormat>> {
    if !connection.table_exists(None, "runs")? {
        return Ok(None);
    }
    let has_result = connection.column_exists(None, "runs", "result")?;
    Ok(Some(if has_result { FORMAT_2 } else { FORMAT_1 }))
}

/// Creates or migrates the tables, in one transaction. The tables of an earlier format are kept
/// as they are, under names such as `runs_format_1`.
pub fn migrate(connection: &mut Connection) -> Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    if stored_version(&transaction)? == FORMAT {
        return Ok(());
    }
    transaction.execute_batch(&match earlier_format(&transaction)? {
        None => format!("{TABLES} {SHARD_TABLE}"),
        Some(EarlierFormat { version, runs, scenarios }) => format!(
            "ALTER TABLE runs RENAME TO runs_format_{version};
            ALTER TABLE scenarios RENAME TO scenarios_format_{version};
            {TABLES}
            INSERT INTO runs {runs} FROM runs_format_{version};
            INSERT INTO scenarios {scenarios} FROM scenarios_format_{version};"
        ),
    })?;
    transaction.pragma_update(None, "user_version", FORMAT)?;
    transaction.commit()
}

/// Like [`migrate`], but leaves the file as it is: temporary tables hide those in the file.
pub fn migrate_temporarily(connection: &Connection) -> Result<()> {
    if stored_version(connection)? == FORMAT {
        return Ok(());
    }
    let statements = match earlier_format(connection)? {
        None => format!("{TABLES} {SHARD_TABLE}"),
        Some(EarlierFormat { runs, scenarios, .. }) => format!(
            "{TABLES}
            INSERT INTO temp.runs {runs} FROM main.runs;
            INSERT INTO temp.scenarios {scenarios} FROM main.scenarios;"
        ),
    };
    connection.execute_batch(&statements.replace("CREATE TABLE", "CREATE TEMP TABLE"))
}
