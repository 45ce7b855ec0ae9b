//! The faults that the search tries at one call of a guest, their order, and their steps.

use machine::{Duration, Instant};
use scenario::build::{
    Step, fail_syncs, fail_writes, isolate, kill, lose_renames, pause, power_loss, repair_disk,
    start, time_of, torn_tail,
};
use world::guests::{CallPoint, Visit};

/// A brief fault lasts this part of the `duration`.
const BRIEF_FAULT_DIVISOR: u64 = 50;
/// The calls that a guest makes this soon after its first are tried later than the others.
const START_UP: Duration = Duration::from_millis(20);
const MOMENT: Duration = Duration::from_micros(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Kill,
    PowerLoss,
    /// A power loss that damages the last append.
    TornWrite,
    /// A power loss that reverts creations, renames and removals.
    LostRename,
    Pause,
    Isolate,
    FailWrites,
    FailSyncs,
}

/// The order of the attempts. The faults that find most bugs come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Round {
    CrashAfter,
    FailedCall,
    SecondCrash,
    CrashAtOtherVisits,
    CrashBefore,
    Pause,
}

/// One run of the search.
#[derive(Clone)]
pub(super) struct Attempt {
    pub round: Round,
    /// The steps of the fault that makes the guest reach the point. Empty if it needs none.
    pub earlier: Vec<Step>,
    pub point: CallPoint,
    visit: Visit,
    fault: Fault,
    /// Whether the fault lasts until half of the `duration`, so that others have to take over.
    is_long: bool,
    /// Whether a disk error ends at the guest's usual next call, which it only makes if it ignores
    /// the error.
    is_transient: bool,
}

pub(super) fn brief(duration: Duration) -> Duration {
    Duration::from_millis((duration.as_millis() / BRIEF_FAULT_DIVISOR).max(1))
}

pub(super) fn healed_at(duration: Duration) -> Instant {
    Instant::ZERO + explore::chaos::end_of_guest_faults(duration)
}

pub(super) fn describe(point: &CallPoint) -> String {
    let recovery = if point.is_in_recovery { " in its recovery" } else { "" };
    format!("{}{recovery} ({}:{})", point.name, point.place.file(), point.place.line())
}

/// Whether a crash around the call could lose or repeat data.
pub(super) fn stores_data(point: &CallPoint) -> bool {
    match point.operation {
        "send to" | "commit" | "create znode" | "set znode" | "delete znode" => true,
        "read" | "open" => false,
        _ => point.is_disk_call,
    }
}

impl Attempt {
    /// The attempts at one of the `points` of a run that had the steps `earlier`.
    pub fn all_at(point: &CallPoint, points: &[CallPoint], earlier: &[Step]) -> Vec<Self> {
        let Some(typical) = point.visits.first() else { return Vec::new() };
        let own = points.iter().filter(|other| other.guest == point.guest);
        let has_files = own.clone().any(|other| other.is_disk_call);
        let started_at = own.flat_map(|other| &other.visits).map(|visit| visit.at).min();
        // Just after its first start, a guest has nothing to lose.
        let is_at_start = started_at.is_some_and(|at| typical.at < at + START_UP);

        let brief = |round, fault| Self {
            round: match round {
                Round::CrashAfter if !earlier.is_empty() => Round::SecondCrash,
                _ if !earlier.is_empty() || is_at_start => round.max(Round::CrashBefore),
                _ => round,
            },
            earlier: earlier.to_vec(),
            point: point.clone(),
            visit: typical.clone(),
            fault,
            is_long: false,
            is_transient: false,
        };
        let long = |round, fault| Self { is_long: true, ..brief(round, fault) };

        let crash = if has_files { Fault::PowerLoss } else { Fault::Kill };
        let mut attempts = vec![long(Round::Pause, Fault::Pause)];
        if point.is_before {
            attempts.push(brief(Round::CrashBefore, crash));
            if point.operation == "sync" {
                // This is the last moment at which a name can be lost.
                let at_risk = point.visits.iter().find(|it| it.unsynced_name_since.is_some());
                let attempt = brief(Round::CrashAtOtherVisits, Fault::LostRename);
                attempts.extend(at_risk.map(|visit| Self { visit: visit.clone(), ..attempt }));
            }
            if !point.is_disk_call {
                attempts.push(long(Round::FailedCall, Fault::Isolate));
            } else if point.operation != "read" {
                let is_sync = point.operation == "sync";
                let error = if is_sync { Fault::FailSyncs } else { Fault::FailWrites };
                attempts.push(brief(Round::FailedCall, error));
                if typical.next_disk_call.as_ref().is_some_and(|(_, next)| *next != typical.point) {
                    attempts.push(Self { is_transient: true, ..brief(Round::CrashBefore, error) });
                }
            }
            return attempts;
        }

        attempts.push(brief(Round::CrashAfter, crash));
        // A power loss may undo the very change that a kill leaves half done.
        let second_crash = if point.is_disk_call { Fault::Kill } else { crash };
        attempts
            .push(Self { is_long: !point.is_disk_call, ..brief(Round::CrashAfter, second_crash) });
        for visit in &point.visits {
            let is_typical = visit == typical;
            let faults = [
                (crash, !is_typical),
                (Fault::Kill, !is_typical && point.is_disk_call),
                (Fault::LostRename, visit.unsynced_name_since.is_some()),
                (Fault::TornWrite, point.is_disk_call && point.operation == "write"),
            ];
            for (fault, _) in faults.into_iter().filter(|(_, applies)| *applies) {
                let round = if is_typical && fault == Fault::TornWrite {
                    Round::CrashAfter
                } else {
                    Round::CrashAtOtherVisits
                };
                attempts.push(Self { visit: visit.clone(), ..brief(round, fault) });
            }
        }
        attempts
    }

    /// The id of the step that waits for the point.
    pub fn id(&self) -> &'static str {
        if self.earlier.is_empty() { "searched-fault" } else { "second-searched-fault" }
    }

    /// The steps of this attempt's own fault.
    pub fn steps(&self, duration: Duration) -> Vec<Step> {
        let guest = &*self.point.guest;
        let Visit { at, point, unsynced_name_since, next_disk_call } = &self.visit;
        let room = healed_at(duration).duration_since(*at);
        let brief = brief(duration).min(room.divided_by(2)).max(MOMENT);

        let fault = match self.fault {
            Fault::Kill => kill(guest),
            Fault::PowerLoss | Fault::TornWrite | Fault::LostRename => power_loss(guest),
            Fault::Pause => pause(guest),
            Fault::Isolate => isolate(guest),
            Fault::FailWrites => fail_writes(guest),
            Fault::FailSyncs => fail_syncs(guest),
        };
        let id = |name| format!("{name}-{}", self.id());
        let at_point = |step: Step, id: &str| {
            step.id(id).on(point).starting(at.duration_since(Instant::ZERO)).within(room)
        };
        let damage = match (self.fault, unsynced_name_since) {
            // This is limited to this power loss, and over before the restart.
            (Fault::TornWrite, _) => {
                Some(at_point(torn_tail(guest), &id("damage-of")).lasting(MOMENT))
            }
            // Before this step, a sync of any other file or directory would keep the name.
            (Fault::LostRename, Some(since)) => Some(
                lose_renames(guest).id(&id("damage-of")).at(since.duration_since(Instant::ZERO)),
            ),
            _ => None,
        };
        let mut steps = Vec::from_iter(damage);
        steps.push(at_point(fault, self.id()).lasting(if self.is_long { room } else { brief }));
        if let Fault::FailWrites | Fault::FailSyncs = self.fault {
            if let Some((at, next)) = next_disk_call.as_ref().filter(|_| self.is_transient) {
                let repair = repair_disk(guest).id(&id("repair-after")).on(next);
                steps.push(repair.starting(at.duration_since(Instant::ZERO)).within(brief));
            }
            // Data whose error was ignored is only missed after a crash. The guest may also have
            // exited by then.
            let repaired = time_of(self.id()) + brief;
            steps.push(power_loss(guest).id(&id("crash-after")).at(repaired.clone()));
            steps.push(start(guest).id(&id("start-after")).at(repaired + brief).general());
        }
        if self.fault == Fault::TornWrite {
            // What a server appends behind a damaged record is only missed at its next start. That
            // comes once before a compaction is likely, and once as late as possible.
            let down_for = brief.divided_by(2).max(MOMENT);
            let last = room.saturating_sub(down_for);
            let early = Some(brief.saturating_mul(3)).filter(|it| *it + down_for < last);
            for (name, delay) in [("kill-after", early), ("last-kill-after", Some(last))] {
                let at = delay.map(|delay| time_of(self.id()) + delay);
                steps.extend(at.map(|at| kill(guest).id(&id(name)).at(at).lasting(down_for)));
            }
        }
        steps.into_iter().map(|step| step.best_effort(true)).collect()
    }

    pub fn title(&self) -> String {
        let fault = match self.fault {
            Fault::Kill => "kill",
            Fault::PowerLoss => "power off",
            Fault::TornWrite => "tear the last write of",
            Fault::LostRename => "lose the renames of",
            Fault::Pause => "pause",
            Fault::Isolate => "isolate",
            Fault::FailWrites | Fault::FailSyncs if self.is_transient => "fail one call of",
            Fault::FailWrites => "fail the writes of",
            Fault::FailSyncs => "fail the syncs of",
        };
        format!("{fault} {}", describe(&self.point))
    }
}
