//! The invariants of a user's application. The `application` crate evaluates them; they are
//! described here so that builds without that crate can list them.

use report::rule::Rule;

use crate::invariant::InvariantDescription;

pub const LOST: InvariantDescription = InvariantDescription {
    id: Rule::ResultLost,
    rule: "Every input has a result, and all the results that it has without faults.",
    explanation: "A result is a record that is visible to a read_committed consumer, a successful \
         HTTP call, a line that a `results` command prints, or a `rehearsal: done ID` line. A \
         record in the dead-letter topic replaces the results of its input, and the contract can \
         declare a filter. Without an input, the output must contain every record that the \
         application reported as sent, or that a broker acknowledged.",
    exemptions: &[],
    exempt_during: &[],
};
pub const CHANGED: InvariantDescription = InvariantDescription {
    id: Rule::ResultChanged,
    rule: "The application's results have the same values as without faults.",
    explanation: "Applies to every field that the contract does not declare as varying. With \
         at-least-once delivery, a different result in addition to the right one makes the run \
         inconclusive.",
    exemptions: &[],
    exempt_during: &[],
};
pub const DUPLICATED: InvariantDescription = InvariantDescription {
    id: Rule::ResultDuplicated,
    rule: "The application produces no more results per input than without faults.",
    explanation: "Applies only if the application guarantees exactly-once processing.",
    exemptions: &[],
    exempt_during: &[],
};
pub const REORDERED: InvariantDescription = InvariantDescription {
    id: Rule::ResultReordered,
    rule: "The application's results preserve the order of the input records.",
    explanation: "Applies only if the application guarantees ordering. The order is compared among \
         records that come from the same input partition and go to the same output partition. \
         Only the first result of each record counts, but each key or path must also end with the \
         same result as without faults. With exactly-once processing, the latter applies to \
         repeated PUT and DELETE calls even if ordering is not guaranteed.",
    exemptions: &[],
    exempt_during: &[],
};
pub const ABORTED: InvariantDescription = InvariantDescription {
    id: Rule::ResultOfAbortedInput,
    rule: "The application produces no result for records from aborted transactions.",
    explanation: "Applies only with `transactional-input`, which produces the input records in \
         transactions and aborts one transaction in four.",
    exemptions: &[],
    exempt_during: &[],
};
pub const REJECTED: InvariantDescription = InvariantDescription {
    id: Rule::ResultRejected,
    rule: "The contract's `check` command accepts the application's results.",
    explanation: "The command replaces the comparison with the fault-free run. It is trusted only \
         if it notices a removed and an altered result, and with exactly-once processing also a \
         duplicated one.",
    exemptions: &[],
    exempt_during: &[],
};
pub const RECOVERS: InvariantDescription = InvariantDescription {
    id: Rule::ApplicationRecovers,
    rule: "The application recovers after the faults are healed.",
    explanation: "After the faults have ended, the test produces one more record to each input \
         partition. While any input record still has no result, the application must not go \
         longer than `recovers-within` without producing a new result. If partitions were added \
         to the input topic, this limit is extended by five minutes (the default \
         `metadata.max.age.ms`), so that the application can discover them.",
    exemptions: &[],
    exempt_during: &[],
};
pub const REQUEST_STORM: InvariantDescription = InvariantDescription {
    id: Rule::RequestStorm,
    rule: "The application does not repeat a Kafka request at a high rate without progress.",
    explanation: "Fails if one process completes 10,000 requests of one API at about 250 per \
         second or more, while it produces no record, and the application neither fetches, \
         processes nor commits new input. Fetch requests are not counted, because correct \
         consumers may repeat them without a back-off. A failure ends the run.",
    exemptions: &[],
    exempt_during: &[],
};

pub const INVARIANTS: [&InvariantDescription; 8] =
    [&LOST, &CHANGED, &DUPLICATED, &REORDERED, &ABORTED, &REJECTED, &RECOVERS, &REQUEST_STORM];
