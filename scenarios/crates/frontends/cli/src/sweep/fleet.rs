//! `sweep --fleet`: distributes a sweep across machines through NATS JetStream.
//!
//! ```text
//! jobs     work queue of seed ranges; each is delivered to one worker, and redelivered if that
//!          worker dies before acknowledging it
//! results  one message per run; NATS discards duplicates
//! ```
//!
//! All workers are started with the same command. The first one to connect fills the queue, and
//! every worker prints the full result. Both stream names contain a digest of the sweep, so
//! different sweeps can share a server.

use std::sync::Arc;
use std::time::Duration;

use async_nats::jetstream::consumer::{AckPolicy, DeliverPolicy, PullConsumer, pull};
use async_nats::jetstream::message::PublishMessage;
use async_nats::jetstream::stream::{Config, RetentionPolicy, Stream};
use async_nats::jetstream::{self, AckKind, Context};
use explore::parallel::STACK_SIZE;
use futures_util::StreamExt;
use indicatif::ProgressBar;
use report::batch::SweptRun;
use tokio::task::JoinSet;

use super::jobs::Sweep;
use crate::error::CommandError;

/// The number of seeds that a worker takes at a time.
const SEEDS_PER_JOB: usize = 20;
/// A job is redelivered to another worker after this time without progress.
const ACK_WAIT: Duration = Duration::from_secs(30);
const THREADS_MAX: i64 = 1 << 20;
/// The JetStream deduplication window, which keeps a result from being counted twice.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(7 * 24 * 3600);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

type Result<T> = std::result::Result<T, async_nats::Error>;

/// Processes jobs until the fleet has completed all runs, and returns the results from all workers.
pub fn run(
    server: &str,
    sweep: Arc<Sweep>,
    progress: &ProgressBar,
) -> std::result::Result<Vec<SweptRun>, CommandError> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().thread_stack_size(STACK_SIZE).build();
    let runtime = runtime.expect("the OS has resources for a Tokio runtime");
    runtime
        .block_on(work(server, sweep, progress))
        .map_err(|error| CommandError::Nats { server: server.to_owned(), cause: error.to_string() })
}

async fn work(server: &str, sweep: Arc<Sweep>, progress: &ProgressBar) -> Result<Vec<SweptRun>> {
    let context = jetstream::new(async_nats::connect(server).await?);
    let digest = sweep.digest();
    let jobs = format!("rehearsal-{digest}-jobs");
    let results = format!("rehearsal-{digest}-results");
    let queue = open_stream(&context, &jobs, RetentionPolicy::WorkQueue).await?;
    let mut log = open_stream(&context, &results, RetentionPolicy::Limits).await?;

    // Every member of the fleet publishes all jobs, under the same ids.
    let all: Vec<(usize, u64)> = sweep.jobs().collect();
    for job in all.chunks(SEEDS_PER_JOB) {
        let (index, first) = job[0];
        publish(&context, &jobs, format!("{index}-{first}"), serde_json::to_vec(job)?).await?;
    }

    let consumer: PullConsumer = queue
        .get_or_create_consumer(
            "workers",
            pull::Config {
                durable_name: Some("workers".to_owned()),
                ack_policy: AckPolicy::Explicit,
                ack_wait: ACK_WAIT,
                // Every idle thread of the fleet has a waiting pull, and every busy one a pending
                // job. NATS allows only 512 and 1,000 by default.
                max_waiting: THREADS_MAX,
                max_ack_pending: THREADS_MAX,
                ..pull::Config::default()
            },
        )
        .await?;
    let mut workers = JoinSet::new();
    for _ in 0..sweep.worker_count {
        let context = context.clone();
        let results = results.clone();
        workers.spawn(take_jobs(context, consumer.clone(), results, Arc::clone(&sweep)));
    }

    // The result stream also counts the runs of other members.
    progress.set_length(all.len() as u64);
    loop {
        let done = log.info().await?.state.messages;
        progress.set_position(done);
        progress.set_message(format!("{done} of {} runs", all.len()));
        if done >= all.len() as u64 {
            break;
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            // Workers exit only on error.
            Some(ended) = workers.join_next() => ended??,
        }
    }

    workers.abort_all();
    read_results(&log, all.len()).await
}

async fn open_stream(context: &Context, name: &str, retention: RetentionPolicy) -> Result<Stream> {
    let (name, subjects) = (name.to_owned(), vec![name.to_owned()]);
    let duplicate_window = DUPLICATE_WINDOW;
    let config = Config { name, subjects, retention, duplicate_window, ..Config::default() };
    Ok(context.get_or_create_stream(config).await?)
}

/// Publishes a message, unless one with this id was published before.
async fn publish(context: &Context, subject: &str, id: String, payload: Vec<u8>) -> Result<()> {
    let message = PublishMessage::build().payload(payload.into()).message_id(id);
    context.send_publish(subject.to_owned(), message).await?.await?;
    Ok(())
}

/// Runs jobs from the queue, and acknowledges each one after its results are stored.
async fn take_jobs(
    context: Context,
    consumer: PullConsumer,
    results: String,
    sweep: Arc<Sweep>,
) -> Result<()> {
    loop {
        let mut batch = consumer.fetch().max_messages(1).expires(POLL_INTERVAL).messages().await?;
        while let Some(message) = batch.next().await {
            let message = message?;
            let job: Vec<(usize, u64)> = serde_json::from_slice(&message.payload)?;
            for (index, seed) in job {
                let sweep = Arc::clone(&sweep);
                let mut running = tokio::task::spawn_blocking(move || sweep.run(index, seed));
                // A single run on Apache's code can take longer than `ACK_WAIT`.
                let run = loop {
                    match tokio::time::timeout(ACK_WAIT / 3, &mut running).await {
                        Ok(run) => break run?,
                        Err(_) => message.ack_with(AckKind::Progress).await?,
                    }
                };
                publish(&context, &results, format!("{index}-{seed}"), serde_json::to_vec(&run)?)
                    .await?;
                message.ack_with(AckKind::Progress).await?;
            }
            message.ack().await?;
        }
    }
}

async fn read_results(log: &Stream, count: usize) -> Result<Vec<SweptRun>> {
    let deliver_policy = DeliverPolicy::All;
    let config = pull::OrderedConfig { deliver_policy, ..pull::OrderedConfig::default() };
    let mut messages = log.create_consumer(config).await?.messages().await?;
    let mut runs = Vec::new();
    while runs.len() < count
        && let Some(message) = messages.next().await
    {
        runs.push(serde_json::from_slice(&message?.payload)?);
    }
    Ok(runs)
}
