//! Evaluates random expectations a second time, by brute force over the run's JSON output. The
//! oracle follows `docs/reference/language.md`, and shares no code with the real evaluator. Where
//! the output is too coarse or the reference has two readings, it accepts several statuses.
//!
//! All times are milliseconds since the start of the run.

use std::collections::BTreeSet;

use machine::{Rng, RngKey};
use serde_json::Value;
use tests::{is_thorough, run_source, seeds_or};

use Status::{Held, NotEvaluated, Violated};
use Truth::{Maybe, No, Yes};

/// The spacing of the time grid. Every step and every window boundary is on the grid.
const TICK_MS: i64 = 100;
/// The output omits the first election and topic creation, which are over by this time.
const STARTUP_MS: i64 = 10_000;
const END_MS: i64 = 90_000;
const PARTITION_TOLERANCE_MS: i64 = 500 + TICK_MS;

#[test]
fn expectations_agree_with_a_naive_evaluator() {
    let mut disagreements = Vec::new();
    let mut sources = Vec::new();
    let mut answers = Vec::new();
    for seed in seeds_or(1..=if is_thorough() { 60 } else { 12 }) {
        let (source, expectations) = generate(seed);
        let json = run_source(&source, &format!("oracle-{seed}"), seed).to_json();
        let run: Value = serde_json::from_str(&json).expect("the output is JSON");
        if run["complete"] == false {
            continue;
        }
        let mut found = verdict_errors(&run, &expectations);
        let reported = list(&run["expectations"]);
        let listed = Vec::from_iter(expectations.iter().filter(|entry| entry.label().is_some()));
        if listed.len() != reported.len() {
            found.push(format!("{} results expected: {}", listed.len(), run["expectations"]));
        }
        for (expectation, result) in listed.into_iter().zip(reported) {
            let label = expectation.label().expect("unlabelled entries were filtered out");
            let allowed = expectation.evaluate(&run);
            if !text(&result["condition"]).starts_with(&label) || !allowed.contains(&status(result))
            {
                let (key, value) = expectation.to_toml();
                found.push(format!("{key} = {value}\n  oracle: {allowed:?}\n  run: {result}"));
            }
            answers.push(allowed);
        }
        if !found.is_empty() && sources.len() < 2 {
            sources.push(format!("# seed {seed}\n{source}"));
        }
        disagreements.extend(found.iter().map(|message| format!("seed {seed}: {message}")));
    }
    let total = answers.len();
    answers.retain(|allowed| allowed.len() == 1);
    let [held, violated, not_evaluated] = [Held, Violated, NotEvaluated]
        .map(|wanted| answers.iter().filter(|allowed| allowed.contains(&wanted)).count());
    println!("decided of {total}: {held} held, {violated} violated, {not_evaluated} not evaluated");
    assert!(disagreements.is_empty(), "{}\n\n{}", disagreements.join("\n"), sources.join("\n"));
    assert!(answers.len() * 2 > total, "the oracle must decide most expectations exactly");
    assert!(held > 0 && violated > 0, "both held and violated expectations must occur");
}

fn verdict_errors(run: &Value, expectations: &[Expectation]) -> Vec<String> {
    let outages = impact(run, &["outages", "commit_outages"]);
    let has_lasting = outages.iter().any(|outage| outage["to"].is_null());
    let has_key = expectations.iter().any(|entry| entry.to_toml().0.ends_with("outage"));
    let allows_none = expectations.iter().any(|entry| matches!(entry, Expectation::NoOutage));
    let all_held = list(&run["expectations"]).iter().all(|result| status(result) == Held);
    let rejects = list(&run["violations"]).iter().any(|entry| entry["invariant"] == "outage");
    let passes = run["verdict"] == "pass";
    let errors = [
        (passes && !all_held, "the run passes although an expectation did not hold"),
        // Most random runs fail for another reason too, so the verdict alone would prove little.
        (allows_none && !outages.is_empty() && (passes || !rejects), "`outage = []` is ignored"),
        (!has_key && has_lasting && (passes || !rejects), "a lasting outage is accepted"),
        (!has_key && !has_lasting && rejects, "an outage that ended is rejected without a key"),
    ];
    errors.into_iter().filter(|(occurs, _)| *occurs).map(|(_, error)| error.to_owned()).collect()
}

/// What the output says about a statement. In this order, `min` is "and" and `max` is "or".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Truth {
    No,
    Maybe,
    Yes,
}

fn known(value: bool) -> Truth {
    if value { Yes } else { No }
}

fn not(truth: Truth) -> Truth {
    if truth == Maybe { Maybe } else { known(truth == No) }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Status {
    Held,
    NotEvaluated,
    Violated,
}

/// The possible statuses, given that a violation takes precedence over a lack of evidence.
fn statuses(violated: Truth, lacks_evidence: Truth) -> BTreeSet<Status> {
    let cases = [
        (Violated, violated),
        (NotEvaluated, not(violated).min(lacks_evidence)),
        (Held, not(violated).min(not(lacks_evidence))),
    ];
    cases.into_iter().filter(|(_, truth)| *truth != No).map(|(case, _)| case).collect()
}

/// Like [`statuses`], but a condition that the output leaves open may also have been unknown.
fn condition_statuses(met: Truth, lacks_evidence: Truth) -> BTreeSet<Status> {
    statuses(not(met), if met == Maybe { Maybe } else { lacks_evidence })
}

enum Condition {
    Up(String),
    Down(String),
    Quorum,
    SomeOffline,
    NoneOffline,
    /// Only valid at the end of the run.
    NothingLost,
    Not(Box<Condition>),
    And(Box<Condition>, Box<Condition>),
    Or(Box<Condition>, Box<Condition>),
}

impl Condition {
    fn text(&self) -> String {
        match self {
            Self::Up(node) => format!("{node} is up"),
            Self::Down(node) => format!("{node} is down"),
            Self::Quorum => "zk.quorum".to_owned(),
            Self::SomeOffline => "offline-partitions > 0".to_owned(),
            Self::NoneOffline => "offline-partitions = 0".to_owned(),
            Self::NothingLost => "lost(orders) = 0".to_owned(),
            Self::Not(inner) => format!("not ({})", inner.text()),
            Self::And(left, right) => format!("({}) and ({})", left.text(), right.text()),
            Self::Or(left, right) => format!("({}) or ({})", left.text(), right.text()),
        }
    }

    /// The value after any step at `time` has run.
    fn at(&self, run: &Value, time: i64) -> Truth {
        match self {
            Self::Up(node) => is_up(run, node, time),
            Self::Down(node) => not(is_up(run, node, time)),
            Self::Quorum if time < STARTUP_MS => Maybe,
            Self::Quorum => not(covers(&impact(run, &["quorum_outages"]), time, TICK_MS)),
            Self::SomeOffline => is_offline(run, time),
            Self::NoneOffline => not(is_offline(run, time)),
            Self::NothingLost if may_have_lost(run) || run["impact"]["reappeared"] != 0 => Maybe,
            Self::NothingLost => known(!has_lost_records(run)),
            Self::Not(inner) => not(inner.at(run, time)),
            Self::And(left, right) => left.at(run, time).min(right.at(run, time)),
            Self::Or(left, right) => left.at(run, time).max(right.at(run, time)),
        }
    }

    fn throughout(&self, run: &Value, from: i64, to: i64) -> Truth {
        (from..=to).step_by(TICK_MS as usize).map(|time| self.at(run, time)).fold(Yes, Truth::min)
    }

    fn ever(&self, run: &Value, from: i64, to: i64) -> Truth {
        (from..=to).step_by(TICK_MS as usize).map(|time| self.at(run, time)).fold(No, Truth::max)
    }
}

/// The unrepaired fault of a node. The generator gives each node at most one step.
fn active_fault<'a>(run: &'a Value, node: &str, time: i64) -> Option<&'a Value> {
    let mut steps = list(&run["steps"]).iter();
    let latest = steps.rfind(|step| step["nodes"][0] == node && millis(&step["at"]) <= time);
    latest.filter(|step| !is_repair(step))
}

/// A paused node is down, an isolated node is up, and a node is up as soon as it is started.
fn is_up(run: &Value, node: &str, time: i64) -> Truth {
    for failure in impact(run, &["node_failures"]) {
        if failure["node"] == node && millis(&failure["at"]) < time + TICK_MS {
            return Maybe;
        }
    }
    known(active_fault(run, node, time).is_none_or(is_isolation))
}

fn is_offline(run: &Value, time: i64) -> Truth {
    // Periods under a second are not exported. They can occur around any change of leadership.
    let mut is_uncertain = time < STARTUP_MS;
    for step in list(&run["steps"]) {
        let unsettled = if is_repair(step) { -1_500..10_000 } else { 0..1_500 };
        is_uncertain |= unsettled.contains(&(time - millis(&step["at"])));
    }
    for event in impact(run, &["expired_sessions", "node_failures"]) {
        is_uncertain |= (time - millis(&event["at"])).abs() < 1_500;
    }
    let mut periods = impact(run, &["partitions"]);
    periods.retain(|period| period["state"] == "offline");
    covers(&periods, time, PARTITION_TOLERANCE_MS).max(known(is_uncertain).min(Maybe))
}

fn covers(periods: &[&Value], time: i64, tolerance: i64) -> Truth {
    let mut covered = No;
    for period in periods {
        let from = millis(&period["from"]);
        let to = if period["to"].is_null() { i64::MAX } else { millis(&period["to"]) };
        let is_near = (from - time).abs() < tolerance || (to - time).abs() < tolerance;
        covered = covered.max(if is_near { Maybe } else { known((from..to).contains(&time)) });
    }
    covered
}

fn has_lost_records(run: &Value) -> bool {
    impact(run, &["lost"]).iter().any(|loss| loss["topic"] == "orders")
        || run["impact"]["never_stored"]["orders"].as_u64().is_some_and(|records| records > 0)
}

fn may_have_lost(run: &Value) -> bool {
    !impact(run, &["may_have_lost"]).is_empty() || run["impact"]["had_log_gap"] == true
}

enum Window {
    Fixed(i64, i64),
    AfterStep(String, i64, i64),
    /// From a step to another step, or to `end`.
    Between(String, String),
}

impl Window {
    fn text(&self) -> String {
        match self {
            Self::Fixed(from, to) => format!("{from}ms..{to}ms"),
            Self::AfterStep(step, from, to) => format!("{step} + {from}ms..{step} + {to}ms"),
            Self::Between(first, second) => format!("{first}..{second}"),
        }
    }

    fn periods(&self, run: &Value) -> Vec<(i64, i64)> {
        match self {
            Self::Fixed(from, to) => vec![(*from, *to)],
            Self::AfterStep(step, from, to) => {
                firings(run, step).into_iter().map(|at| (at + from, at + to)).collect()
            }
            Self::Between(first, second) => {
                let ends = firings(run, second);
                let starts = firings(run, first).into_iter();
                starts
                    .map(|at| (at, next_after(&ends, at).map_or(END_MS, |to| to - TICK_MS)))
                    .collect()
            }
        }
    }
}

enum Expectation {
    Within(Condition, String, i64),
    By(Condition, i64),
    Never(Condition, Window),
    Always(Condition, Window),
    Finally(Condition),
    Recovers(i64),
    NoOutage,
    ProducerOutage(Window),
    MaxOutage(i64),
    NoDataLoss,
    NoDuplicates,
}

impl Expectation {
    /// The key, and its value or one element of its array.
    fn to_toml(&self) -> (&'static str, String) {
        match self {
            Self::Within(condition, step, limit) => {
                ("eventually", table(condition, "within", &format!("{limit}ms after {step}")))
            }
            Self::By(condition, at) => ("eventually", table(condition, "by", &format!("{at}ms"))),
            Self::Never(condition, window) => ("never", table(condition, "during", &window.text())),
            Self::Always(condition, window) => {
                ("always", table(condition, "during", &window.text()))
            }
            Self::Finally(condition) => ("finally", format!("'{}'", condition.text())),
            Self::Recovers(limit) => ("recovers", format!("'{limit}ms'")),
            Self::NoOutage => ("outage", "[]".to_owned()),
            Self::ProducerOutage(window) => {
                let begins = window.text();
                ("outage", format!("[{{ operation = 'produce(shop)', begins = '{begins}' }}]"))
            }
            Self::MaxOutage(limit) => ("max-outage", format!("'{limit}ms'")),
            Self::NoDataLoss => ("no-data-loss", "true".to_owned()),
            Self::NoDuplicates => ("no-duplicates", "true".to_owned()),
        }
    }

    /// The start of the result's `condition` text; `None` if the output lists no result.
    fn label(&self) -> Option<String> {
        let (key, _) = self.to_toml();
        match self {
            Self::Within(condition, ..)
            | Self::By(condition, _)
            | Self::Never(condition, _)
            | Self::Always(condition, _)
            | Self::Finally(condition) => Some(format!("{key} {}", condition.text())),
            Self::NoOutage => None,
            _ => Some(key.to_owned()),
        }
    }

    fn evaluate(&self, run: &Value) -> BTreeSet<Status> {
        match self {
            Self::Within(condition, step, limit) => within(run, condition, step, *limit),
            Self::By(condition, deadline) => by(run, condition, *deadline),
            Self::Never(condition, window) => {
                in_each(run, window, |from, to| not(condition.ever(run, from, to)))
            }
            Self::Always(condition, window) => {
                in_each(run, window, |from, to| condition.throughout(run, from, to))
            }
            Self::Finally(condition) => condition_statuses(condition.at(run, END_MS), No),
            Self::Recovers(limit) => recovers(run, *limit),
            Self::NoOutage => unreachable!("`outage = []` has no result of its own"),
            Self::ProducerOutage(window) => {
                in_each(run, window, |from, to| producer_outage_begins(run, from, to))
            }
            Self::MaxOutage(limit) => max_outage(run, *limit),
            Self::NoDataLoss => {
                let lost = known(has_lost_records(run) || run["impact"]["lost_metadata"] == true);
                // The reference does not say whether internal topics count.
                let lost_anywhere = known(!impact(run, &["lost"]).is_empty());
                statuses(lost.max(lost_anywhere.min(Maybe)), known(may_have_lost(run)))
            }
            Self::NoDuplicates => statuses(
                known(run["impact"]["duplicated"] != 0 || run["impact"]["redelivered"] != 0),
                known(list(&run["clients"]).iter().all(|client| client["acknowledged"] == 0)),
            ),
        }
    }
}

fn in_each(run: &Value, window: &Window, is_met: impl Fn(i64, i64) -> Truth) -> BTreeSet<Status> {
    let results = window.periods(run).into_iter().map(|(from, to)| is_met(from, to));
    condition_statuses(results.fold(Yes, Truth::min), No)
}

fn within(run: &Value, condition: &Condition, step: &str, limit: i64) -> BTreeSet<Status> {
    let mut met = Yes;
    let mut too_early = No;
    for start in firings(run, step) {
        let deadline = start + limit;
        let was_true = condition.at(run, start - TICK_MS);
        let restored = is_restored(run, condition, start, deadline);
        let ends_true = condition.at(run, deadline).max(restored);
        met = met.min(ends_true.max(not(was_true).min(condition.ever(run, start, deadline))));
        too_early = too_early.max(was_true.min(fails_later(run, condition, start, deadline)));
    }
    condition_statuses(met, too_early)
}

fn by(run: &Value, condition: &Condition, deadline: i64) -> BTreeSet<Status> {
    let faults = fault_times(run);
    let start = faults[0];
    let mut was_true = No;
    for fault in faults {
        // "Any fault" may or may not include those after the deadline.
        let counts = if fault < deadline { Yes } else { Maybe };
        was_true = was_true.max(condition.at(run, fault - TICK_MS).min(counts));
    }
    let became_true = not(was_true).min(condition.ever(run, start, deadline));
    let too_early = was_true.min(fails_later(run, condition, start, deadline));
    // A fault at the deadline may or may not belong to the window.
    let is_tie = known(fault_times(run).contains(&deadline)).min(Maybe);
    let just_before = is_tie.min(condition.at(run, deadline - TICK_MS));
    condition_statuses(condition.at(run, deadline).max(became_true).max(just_before), too_early)
}

/// Whether the condition stopped being true, and is true again when the next fault begins.
fn is_restored(run: &Value, condition: &Condition, start: i64, deadline: i64) -> Truth {
    let mut restored = No;
    let mut counts = Yes;
    for fault in fault_times(run).into_iter().filter(|at| start < *at && *at <= deadline) {
        let stopped = not(condition.throughout(run, start, fault - TICK_MS));
        restored = restored.max(stopped.min(condition.at(run, fault - TICK_MS)).min(counts));
        // "Next" may also mean the first fault after the condition is true again.
        counts = Maybe;
    }
    restored
}

/// Whether the condition stays true until the deadline, and becomes false without another fault.
fn fails_later(run: &Value, condition: &Condition, start: i64, deadline: i64) -> Truth {
    let faults = fault_times(run);
    let latest = faults.iter().copied().rfind(|at| *at <= deadline).unwrap_or(start);
    let until = next_after(&faults, deadline).map_or(END_MS, |at| at - TICK_MS);
    let stays = condition.throughout(run, latest, deadline);
    let fails = stays.min(not(condition.throughout(run, deadline, until)));
    // A fault inside the window may or may not count as "another fault".
    if latest == start { fails } else { fails.min(Maybe) }
}

/// The output has no ISR history, so it can refute a recovery but cannot confirm one.
fn recovers(run: &Value, limit: i64) -> BTreeSet<Status> {
    let last = list(&run["steps"]).last().expect("every scenario has a fault");
    let kinds = ["outages", "commit_outages", "quorum_outages", "controller_outages", "partitions"];
    let outage = covers(&impact(run, &kinds), millis(&last["at"]) + limit, PARTITION_TOLERANCE_MS);
    statuses(Maybe, outage.max(Maybe))
}

fn producer_outage_begins(run: &Value, from: i64, to: i64) -> Truth {
    let mut begins = No;
    for outage in impact(run, &["outages"]) {
        let start = millis(&outage["from"]);
        if outage["client"] != "shop" || start > to || end_of(outage) < from {
            continue;
        }
        // An earlier outage may have been merged with one that began in the window.
        begins = begins.max(if from - 1_000 < start && start < to { Yes } else { Maybe });
    }
    begins
}

fn max_outage(run: &Value, limit: i64) -> BTreeSet<Status> {
    let mut periods = impact(run, &["partitions"]);
    periods.retain(|period| period["state"] == "offline");
    periods.retain(|period| text(&period["partition"]).starts_with("orders-"));
    periods.extend(impact(run, &["outages", "commit_outages"]));
    let mut exceeded = No;
    for period in &periods {
        let tolerance = if period["partition"].is_null() { 1 } else { PARTITION_TOLERANCE_MS };
        let excess = end_of(period) - millis(&period["from"]) - limit;
        exceeded = exceeded.max(if excess.abs() <= tolerance { Maybe } else { known(excess > 0) });
    }
    statuses(exceeded, known(periods.iter().any(|period| period["to"].is_null())))
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("the field is an array")
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

fn millis(seconds: &Value) -> i64 {
    (seconds.as_f64().expect("times are numbers") * 1_000.0).round() as i64
}

fn end_of(period: &Value) -> i64 {
    if period["to"].is_null() { END_MS } else { millis(&period["to"]) }
}

fn status(result: &Value) -> Status {
    match text(&result["status"]) {
        "held" => Held,
        "violated" => Violated,
        "not-evaluated" => NotEvaluated,
        other => panic!("unknown expectation status `{other}`"),
    }
}

fn impact<'a>(run: &'a Value, fields: &[&str]) -> Vec<&'a Value> {
    fields.iter().flat_map(|field| list(&run["impact"][*field])).collect()
}

fn is_repair(step: &Value) -> bool {
    text(&step["id"]).ends_with(" ends")
}

/// The generator names each step after its action.
fn is_isolation(step: &Value) -> bool {
    text(&step["id"]).starts_with("isolate")
}

fn firings(run: &Value, id: &str) -> Vec<i64> {
    let steps = list(&run["steps"]).iter().filter(|step| step["id"] == id);
    steps.map(|step| millis(&step["at"])).collect()
}

fn fault_times(run: &Value) -> Vec<i64> {
    let steps = list(&run["steps"]).iter().filter(|step| !is_repair(step));
    steps.map(|step| millis(&step["at"])).collect()
}

fn next_after(times: &[i64], time: i64) -> Option<i64> {
    times.iter().copied().find(|at| *at > time)
}

/// A generated step. It last fires before 55 s, and any repair comes before 69 s.
struct Fault {
    id: String,
    node: String,
    first_ms: i64,
    last_ms: i64,
    toml: String,
}

/// A scenario's source, and its expectations in the order of the output.
fn generate(seed: u64) -> (String, Vec<Expectation>) {
    let rng = &mut Rng::for_key(seed, "oracle", 0, RngKey { component: 0, purpose: "scenario" });
    let (mode, prefix) = *pick(rng, &[("zookeeper", "zk"), ("controllers", "controller")]);
    let voters = *pick(rng, &[1_u64, 3]);
    let brokers = rng.between(2, 3);
    let replicas = rng.between(1, brokers);
    let acks = *pick(rng, &["0", "1", "all"]);
    let mut source = format!(
        "name = 'oracle'\nduration = '{END_MS}ms'\n\
         [cluster]\n{mode} = {voters}\nbrokers = {brokers}\n\
         kafka-config = {{ 'offsets.topic.num.partitions' = 1, \
         'offsets.topic.replication.factor' = 2 }}\n\
         topics = [{{ name = 'orders', partitions = 2, replication-factor = {replicas} }}]\n\
         [[clients]]\nid = 'shop'\n\
         produce = {{ topic = 'orders', rate = '5/s', acks = '{acks}' }}\n"
    );
    if rng.random_ratio(1, 2) {
        source += "[[clients]]\nid = 'worker'\n";
        source += "consume = { topic = 'orders', group-id = 'billing' }\n";
    }
    let mut nodes = Vec::from_iter((1..=brokers).map(|number| format!("kafka-{number}")));
    nodes.extend((1..=voters).map(|number| format!("{prefix}-{number}")));
    rng.shuffle(&mut nodes);
    nodes.truncate(rng.between(1, 3) as usize);
    let mut faults = Vec::new();
    for (index, node) in nodes.into_iter().enumerate() {
        // Expecting a quorum after the permanent loss of a majority is an error (E0504).
        let may_last = node.starts_with("kafka") || (voters == 3 && index == 0);
        faults.push(random_fault(rng, index as i64, node, may_last));
    }
    let steps = Vec::from_iter(faults.iter().map(|fault| fault.toml.as_str())).join(",\n  ");
    source += &format!("[timeline]\nsteps = [\n  {steps},\n]\n[expect]\n");
    let expectations = random_expectations(rng, &faults);
    let entries = Vec::from_iter(expectations.iter().map(Expectation::to_toml));
    for group in entries.chunk_by(|left, right| left.0 == right.0) {
        let key = group[0].0;
        let mut value = Vec::from_iter(group.iter().map(|entry| entry.1.as_str())).join(",\n  ");
        if matches!(key, "eventually" | "never" | "always" | "finally") {
            value = format!("[\n  {value},\n]");
        }
        source += &format!("{key} = {value}\n");
    }
    (source, expectations)
}

fn random_fault(rng: &mut Rng, index: i64, node: String, may_last: bool) -> Fault {
    let action = *pick(rng, &["kill", "pause", "power-loss", "isolate"]);
    let id = format!("{}{index}", action.replace('-', ""));
    // The offset keeps different steps from firing at the same time.
    let first_ms = whole_seconds(rng, 12, 30) + index * 2 * TICK_MS;
    let mut last_ms = first_ms;
    let length = whole_seconds(rng, 2, 14);
    let timing = match rng.below(4) {
        0 if may_last => format!("at = '{first_ms}ms'"),
        1 => {
            let every = length + whole_seconds(rng, 6, 10);
            let times: i64 = if every <= 12_000 { 3 } else { 2 };
            last_ms += (times - 1) * every;
            let trigger = format!("every = '{every}ms', starting = '{first_ms}ms'");
            format!("{trigger}, times = {times}, for = '{length}ms'")
        }
        _ => format!("at = '{first_ms}ms', for = '{length}ms'"),
    };
    let toml = format!("{{ id = '{id}', do = '{action}', nodes = '{node}', {timing} }}");
    Fault { id, node, first_ms, last_ms, toml }
}

fn random_expectations(rng: &mut Rng, faults: &[Fault]) -> Vec<Expectation> {
    let mut all = Vec::new();
    for _ in 0..3 {
        let condition = random_condition(rng, faults, 2);
        let step = pick(rng, faults).id.clone();
        all.push(Expectation::Within(condition, step, whole_seconds(rng, 1, 25)));
    }
    let deadline = pick(rng, faults).first_ms + whole_seconds(rng, 1, 40);
    all.push(Expectation::By(random_condition(rng, faults, 2), deadline));
    all.push(Expectation::Never(random_condition(rng, faults, 2), random_window(rng, faults)));
    all.push(Expectation::Always(random_condition(rng, faults, 2), random_window(rng, faults)));
    all.push(Expectation::Finally(random_condition(rng, faults, 2)));
    all.push(Expectation::Finally(Condition::NothingLost));
    let begins = Window::AfterStep(pick(rng, faults).id.clone(), 0, whole_seconds(rng, 1, 5));
    let optional = [
        Expectation::Recovers(whole_seconds(rng, 2, 18)),
        if rng.below(2) == 0 { Expectation::NoOutage } else { Expectation::ProducerOutage(begins) },
        Expectation::MaxOutage(whole_seconds(rng, 2, 25)),
        Expectation::NoDataLoss,
        Expectation::NoDuplicates,
    ];
    all.extend(optional.into_iter().filter(|_| rng.random_ratio(1, 2)));
    all
}

fn random_condition(rng: &mut Rng, faults: &[Fault], depth: u32) -> Condition {
    match rng.below(if depth == 0 { 7 } else { 10 }) {
        0 | 1 => Condition::Up(pick(rng, faults).node.clone()),
        2 => Condition::Down(pick(rng, faults).node.clone()),
        3 | 4 => Condition::Quorum,
        5 => Condition::SomeOffline,
        6 => Condition::NoneOffline,
        7 => Condition::Not(Box::new(random_condition(rng, faults, depth - 1))),
        choice => {
            let left = Box::new(random_condition(rng, faults, depth - 1));
            let right = Box::new(random_condition(rng, faults, depth - 1));
            if choice == 8 { Condition::And(left, right) } else { Condition::Or(left, right) }
        }
    }
}

fn random_window(rng: &mut Rng, faults: &[Fault]) -> Window {
    let fault = pick(rng, faults);
    match rng.below(3) {
        0 => {
            let from = whole_seconds(rng, 0, 50);
            Window::Fixed(from, from + whole_seconds(rng, 1, 40))
        }
        1 => {
            let from = whole_seconds(rng, 0, 10);
            Window::AfterStep(fault.id.clone(), from, from + whole_seconds(rng, 1, 15))
        }
        _ => {
            let later = faults
                .iter()
                .find(|other| other.first_ms > fault.first_ms && other.last_ms > fault.last_ms);
            let end = later.map_or("end", |other| other.id.as_str());
            Window::Between(fault.id.clone(), end.to_owned())
        }
    }
}

fn table(condition: &Condition, key: &str, value: &str) -> String {
    format!("{{ condition = '{}', {key} = '{value}' }}", condition.text())
}

fn pick<'a, T>(rng: &mut Rng, items: &'a [T]) -> &'a T {
    rng.choose(items).expect("there is at least one choice")
}

/// A random number of seconds from `low` to `high`, in milliseconds.
fn whole_seconds(rng: &mut Rng, low: u64, high: u64) -> i64 {
    rng.between(low, high) as i64 * 1_000
}
