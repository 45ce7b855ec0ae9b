//! The server loop, which also checks that a server remembers its entry after a restart.

use std::collections::BTreeMap;
use std::io;

use rehearsal::guest::fs::File;
use rehearsal::guest::{Shared, name};

use super::message::{Entry, Message};
use super::net::{listen, send};

/// A server handles one request at a time. An error fails the test.
#[expect(async_fn_in_trait, reason = "the futures stay in one task, so they need not be `Send`")]
pub trait Server: Sized + 'static {
    /// Called whenever the server's process starts.
    async fn start() -> io::Result<Self>;

    /// Returns the reply to a `get` request.
    fn get(&self) -> Entry;

    /// Handles a `put` request. The acknowledgement is sent when this returns.
    async fn put(&mut self, entry: Entry) -> io::Result<()>;
}

/// Waits until a file's contents, or the names in a directory, are on the disk (fsync).
pub async fn sync(path: &str) -> io::Result<()> {
    File::open(path).await?.sync_all().await
}

/// The entry that each server had when it last acknowledged a `put`.
const ACKNOWLEDGED: Shared<BTreeMap<String, Entry>> = Shared::new("acknowledged");

pub(super) async fn serve<S: Server>() -> io::Result<()> {
    let started = S::start().await;
    let mut server = started.map_err(|error| io::Error::other(format!("cannot start: {error}")))?;
    check_recovery(server.get())?;

    let mut requests = listen().await;
    while let Some((request, mut stream)) = requests.recv().await {
        let reply = match request {
            Message::Get => Message::Has(server.get()),
            Message::Put(entry) => {
                server.put(entry).await?;
                ACKNOWLEDGED.with(|entries| entries.insert(name(), server.get()));
                Message::Ack
            }
            Message::Has(_) | Message::Ack => continue,
        };
        // If the connection has failed, the client retries.
        send(&mut stream, &reply).await.ok();
    }
    Ok(())
}

fn check_recovery(recovered: Entry) -> io::Result<()> {
    let Some(before) = ACKNOWLEDGED.with(|entries| entries.get(&name()).copied()) else {
        return Ok(());
    };
    // The power may have failed between storing a newer entry and acknowledging it.
    if recovered == before || recovered.version > before.version {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "lost an entry. The server acknowledged {before} before the power loss, but restarted \
         with {recovered}"
    )))
}
