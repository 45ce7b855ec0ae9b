//! Logs the events of nodes through `tracing`, so that `RUST_LOG` selects them.
//!
//! The target of each event is the name of the corresponding Kafka or ZooKeeper logger, such as
//! `kafka.cluster.Partition`. Its fields are `node`, `partition` and, in a simulation, `time_us`.
//! Logging never affects a run.

#![warn(missing_docs)]

mod filter;

use std::fmt::{self, Display};

use machine::{Component, Instant};
pub use tracing::Level;
use tracing::field::{Field, Visit};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Subscriber, dispatcher};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, TestWriter};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;

pub use filter::{InvalidDirective, filter_from_environment};

/// One event to log.
#[derive(Clone, Copy)]
pub struct Record<'a> {
    /// The simulated time; `None` on a real clock.
    pub at: Option<Instant>,
    /// The severity.
    pub level: Level,
    /// The name of a node, or of the step, client operation or invariant that the event is about.
    pub node: &'a str,
    /// The partition that the event is about, if any.
    pub partition: Option<&'a dyn Display>,
    /// The component, whose name is the event's target.
    pub component: Component,
    /// The text, which is formatted only if the event is enabled.
    pub message: &'a dyn Display,
}

/// The level at which a machine's event is logged.
pub fn level_of(level: machine::Level) -> Level {
    match level {
        machine::Level::Debug => Level::DEBUG,
        machine::Level::Info | machine::Level::Notice => Level::INFO,
        machine::Level::Warning => Level::WARN,
    }
}

/// `tracing` needs a separate call site for each target and level.
macro_rules! call_sites {
    ($record:ident: $($component:ident)*) => {
        match $record.component {
            $(Component::$component => match $record.level {
                Level::ERROR => call_sites!(@event $record $component ERROR),
                Level::WARN => call_sites!(@event $record $component WARN),
                Level::INFO => call_sites!(@event $record $component INFO),
                _ => call_sites!(@event $record $component DEBUG),
            },)*
        }
    };
    (@event $record:ident $component:ident $level:ident) => {
        tracing::event!(
            target: Component::$component.logger(),
            Level::$level,
            time_us = $record.at.map(Instant::as_micros),
            node = $record.node,
            partition = $record.partition.map(tracing::field::display),
            "{}",
            $record.message
        )
    };
}

/// Sends a record to the current `tracing` subscriber.
pub fn emit(record: &Record<'_>) {
    call_sites!(record:
        KafkaBroker BrokerLifecycleManager SocketServer KafkaController StateChange Partition
        ReplicaManager ReplicaFetcher Log LogManager GroupCoordinator TransactionCoordinator
        RaftClient QuorumController MigrationDriver QuorumPeer LeaderElection ZooKeeperServer
        ZooKeeperClient Producer Consumer NetworkClient AdminClient Java Application Simulator
    );
}

/// The destination of a simulation's log.
#[derive(Clone, Debug)]
pub struct Logger(Dispatch);

impl Logger {
    /// Prints the records that `RUST_LOG` selects to stderr. Returns `None` if it is not set.
    ///
    /// # Errors
    /// Fails if `RUST_LOG` is invalid.
    pub fn from_environment() -> Result<Option<Self>, InvalidDirective> {
        let filter = filter_from_environment()?;
        Ok(filter.map(|filter| Self::printing(filter, BoxMakeWriter::new(std::io::stderr))))
    }

    /// The calling thread's subscriber, if it has one. Otherwise prints the records that `RUST_LOG`
    /// selects, in a way that `cargo test` captures. Directives that are meant for another
    /// subscriber are ignored.
    pub fn for_test() -> Option<Self> {
        let current = dispatcher::get_default(Dispatch::clone);
        if !current.is::<NoSubscriber>() {
            return Some(Self(current));
        }
        let filter = filter::valid_directives_from_environment()?;
        Some(Self::printing(filter, BoxMakeWriter::new(TestWriter::new())))
    }

    fn printing(filter: Targets, writer: BoxMakeWriter) -> Self {
        let lines = tracing_subscriber::fmt::layer().event_format(LineFormat).with_writer(writer);
        Self(Dispatch::new(tracing_subscriber::registry().with(lines).with(filter)))
    }

    /// Logs a record.
    pub fn log(&self, record: &Record<'_>) {
        dispatcher::with_default(&self.0, || emit(record));
    }
}

/// Formats one line of a simulation's log in the layout of Kafka's `server.log`, with the node
/// added: `[15.512s] INFO kafka-1 starts serving requests (kafka.server.KafkaBroker)`.
pub fn format_line(at: Instant, level: Level, node: &str, message: &str, logger: &str) -> String {
    let message: String =
        message.trim_end().chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    format!("[{at}] {level} {node} {message} ({logger})")
}

struct LineFormat;

impl<S, N> FormatEvent<S, N> for LineFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &tracing::Event<'_>,
    ) -> fmt::Result {
        let mut fields = RecordFields::default();
        event.record(&mut fields);
        let RecordFields { at, node, message } = fields;
        let metadata = event.metadata();
        writeln!(
            writer,
            "{}",
            format_line(at, *metadata.level(), &node, &message, metadata.target())
        )
    }
}

#[derive(Default)]
struct RecordFields {
    at: Instant,
    node: String,
    message: String,
}

impl Visit for RecordFields {
    fn record_u64(&mut self, _: &Field, time_us: u64) {
        self.at = Instant::from_micros(time_us);
    }

    fn record_str(&mut self, _: &Field, node: &str) {
        node.clone_into(&mut self.node);
    }

    fn record_debug(&mut self, field: &Field, message: &dyn fmt::Debug) {
        if field.name() == "message" {
            self.message = format!("{message:?}");
        }
    }
}
