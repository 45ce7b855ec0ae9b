//! Which request a step waits for, and what is done to it.

use std::fmt;

use kafka_wire::{Request, error};
use machine::{Duration, Instant};
use serde::{Deserialize, Serialize};

use crate::errors;
use crate::frames::{TopicNames, expects_response};

/// TCP leaves no gaps, so a message is only lost together with its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RequestFault {
    /// The connection is reset before the broker has the request.
    DropRequest,
    /// The broker executes the request, and then the connection is reset.
    DropResponse,
    /// Later responses of the connection wait behind it.
    DelayResponse(Duration),
    /// One of [`errors::of_api`].
    AnswerError(i16),
}

impl RequestFault {
    fn applies_to(self, request: &Request) -> bool {
        match self {
            Self::DropRequest => true,
            Self::DropResponse | Self::DelayResponse(_) => expects_response(request),
            Self::AnswerError(code) => errors::is_possible(request, code),
        }
    }
}

impl fmt::Display for RequestFault {
    /// The beginning of a sentence that goes on with the request.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DropRequest => f.write_str("drop"),
            Self::DropResponse => f.write_str("drop the response to"),
            Self::DelayResponse(by) => write!(f, "delay by {by} the response to"),
            Self::AnswerError(code) => write!(f, "answer {} to", error::name(*code)),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// The client has sent the request, and the broker does not have it yet.
    Request,
    /// The broker has answered, and the client does not know it yet.
    Response,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestPattern {
    pub moment: Moment,
    /// `Produce`
    pub api: String,
    pub topic: Option<String>,
    /// Counts from 1, over all clients and all their processes.
    pub nth: u64,
    /// Earlier requests are not counted.
    pub starting: Instant,
}

impl fmt::Display for RequestPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.moment == Moment::Response {
            f.write_str("the response to ")?;
        }
        write!(f, "{} request {}", self.api, self.nth)?;
        self.topic.iter().try_for_each(|topic| write!(f, " for {topic}"))
    }
}

#[derive(Clone, Debug)]
pub struct Rule {
    /// The index of its step in the plan.
    pub step: usize,
    pub pattern: RequestPattern,
    pub clients: Vec<String>,
    /// `None` if the step does something else at that moment.
    pub fault: Option<RequestFault>,
    /// For how long the fault also hits the requests that follow.
    pub lasts: Duration,
}

/// The event of a [`crate::Proxy`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RuleFired {
    pub step: usize,
    /// Of the broker.
    pub address: String,
}

/// The rules of a run, which all its proxies share.
#[derive(Debug, Default)]
pub struct Rules(Vec<CountingRule>);

#[derive(Debug)]
struct CountingRule {
    rule: Rule,
    count: u64,
    active_until: Instant,
}

#[derive(Default)]
pub(crate) struct Matches {
    pub fired_steps: Vec<usize>,
    pub fault: Option<RequestFault>,
}

impl Rules {
    pub fn add(&mut self, rule: Rule) {
        self.0.push(CountingRule { rule, count: 0, active_until: Instant::ZERO });
    }

    fn of_client(&self, client: &str) -> impl Iterator<Item = &CountingRule> {
        self.0.iter().filter(move |it| it.rule.clients.iter().any(|name| name == client))
    }

    pub fn concern(&self, client: &str) -> bool {
        self.of_client(client).next().is_some()
    }

    pub(crate) fn has_active_fault(&self, client: &str, now: Instant) -> bool {
        self.of_client(client).any(|it| now < it.active_until)
    }

    /// Counts a request. It suffers one fault at most: the rule of a second one waits for the next.
    pub(crate) fn count(
        &mut self,
        moment: Moment,
        client: &str,
        request: &Request,
        topics: &TopicNames,
        now: Instant,
    ) -> Matches {
        let mut matches = Matches::default();
        for CountingRule { rule, count, active_until } in &mut self.0 {
            let pattern = &rule.pattern;
            let is_match = pattern.moment == moment
                && pattern.starting <= now
                && pattern.api == request.api().name()
                && rule.clients.iter().any(|name| name == client)
                && pattern
                    .topic
                    .as_deref()
                    .is_none_or(|it| topics.of_request(request).contains(&it))
                && rule.fault.is_none_or(|fault| fault.applies_to(request));
            let fires = *count + 1 == pattern.nth;
            if !is_match || fires && rule.fault.is_some() && matches.fault.is_some() {
                continue;
            }
            *count += 1;
            if fires {
                matches.fired_steps.push(rule.step);
                *active_until = now + rule.lasts;
            }
            if fires || now < *active_until {
                matches.fault = matches.fault.or(rule.fault);
            }
        }
        matches
    }
}
