//! A ZooKeeper client for guests, with the semantics of the Java client.
//!
//! ```no_run
//! use rehearsal::guest::zookeeper::{ZooKeeper, ZooKeeperError};
//!
//! async fn wait_until_deleted(zk: &ZooKeeper, path: &str) -> Result<(), ZooKeeperError> {
//!     while let (Some(_), watch) = zk.exists_and_watch(path).await? {
//!         watch.await?;
//!     }
//!     Ok(())
//! }
//! ```

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{self, Poll};
use std::time::Duration;

use ::guest::{Call, Client, ClientHandle, describe_result, time};
use ::zookeeper::client::{ClientCnxn, ClientError, ConnectString, SessionEvent};
#[doc(inline)]
pub use ::zookeeper::data_tree::Stat;
use ::zookeeper::data_tree::path::validate;
use ::zookeeper::error_code;
use ::zookeeper::event::ClientCnxnEvent;
#[doc(inline)]
pub use ::zookeeper::id::{SessionId, Zxid};
use ::zookeeper::txn::Acl;
use ::zookeeper::wire::client::{Request, Response};
use bytes::Bytes;
use machine::{Context, Input, Instant, SortedMap};
use world::guests::GuestEvent;

use super::clients::{CALL_TIME_MIN, report_events, timeout_of};

type Result<T> = std::result::Result<T, ZooKeeperError>;

/// The version that matches every version of a znode.
const ANY_VERSION: i32 = -1;

/// One session. It sends pings and reconnects in the background, but never retries a request, and
/// cannot be used after it has expired. Paths are relative to the cluster's chroot.
///
/// Any request can fail with [`ZooKeeperError::ConnectionLoss`] or
/// [`ZooKeeperError::SessionExpired`]. Cancelling a call does not withdraw its request.
///
/// Clones share the session. If all clones and watches are dropped without [`Self::close`], the
/// session expires as after a crash.
#[derive(Clone)]
pub struct ZooKeeper {
    client: Arc<ClientHandle<SessionClient>>,
    session_id: SessionId,
}

/// The kind of znode to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CreateMode {
    /// The znode exists until it is deleted.
    Persistent = 0,
    /// The znode is deleted when the session ends.
    Ephemeral = 1,
    /// A persistent znode whose name gets an increasing suffix of ten digits.
    PersistentSequential = 2,
    /// An ephemeral znode whose name gets an increasing suffix of ten digits.
    EphemeralSequential = 3,
}

/// The state of a session, as far as the client knows (`KeeperState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionState {
    /// The client has a connection to a server.
    Connected,
    /// The client is reconnecting. It learns of an expiry only when it reaches a server.
    Disconnected,
    /// A server has reported that the session expired. This state is final.
    Expired,
    /// [`ZooKeeper::close`] has completed. This state is final.
    Closed,
}

/// The change that has triggered a watch (`Watcher.Event.EventType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchEvent {
    /// The znode was created.
    Created,
    /// The znode was deleted.
    Deleted,
    /// The znode's data was set.
    DataChanged,
    /// A child was created or deleted.
    ChildrenChanged,
}

/// A one-shot watch. It survives reconnections, and fails with [`ZooKeeperError::SessionExpired`]
/// when the session ends. Awaiting `&mut watch` is cancel safe.
#[must_use = "await the watch to learn of the change"]
pub struct Watch(Pin<Box<dyn Future<Output = Result<WatchEvent>> + Send + Sync>>);

impl Future for Watch {
    type Output = Result<WatchEvent>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Self::Output> {
        self.0.as_mut().poll(cx)
    }
}

/// Why a call failed (`KeeperException`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ZooKeeperError {
    /// The connection was lost. The request may or may not have been executed.
    ConnectionLoss,
    /// The session has expired or was closed.
    SessionExpired,
    /// The znode, or the parent of a new znode, does not exist.
    NoNode,
    /// The znode already exists.
    NodeExists,
    /// The znode does not have the expected version.
    BadVersion,
    /// The znode has children.
    NotEmpty,
    /// The parent is an ephemeral znode.
    NoChildrenForEphemerals,
    /// The path is invalid, for this reason.
    InvalidPath(&'static str),
    /// The scenario has no ZooKeeper, or its connect string is invalid.
    NoEnsemble,
    /// The server returned another code of `KeeperException.Code`.
    Other(i32),
}

impl ZooKeeperError {
    fn of(error: ClientError) -> Self {
        match error {
            ClientError::ConnectionLoss => Self::ConnectionLoss,
            ClientError::SessionExpired => Self::SessionExpired,
            ClientError::ServerError(code) => match code {
                error_code::CONNECTION_LOSS => Self::ConnectionLoss,
                error_code::SESSION_EXPIRED => Self::SessionExpired,
                error_code::NO_NODE => Self::NoNode,
                error_code::NODE_EXISTS => Self::NodeExists,
                error_code::BAD_VERSION => Self::BadVersion,
                error_code::NOT_EMPTY => Self::NotEmpty,
                error_code::NO_CHILDREN_FOR_EPHEMERALS => Self::NoChildrenForEphemerals,
                code => Self::Other(code),
            },
        }
    }
}

impl fmt::Display for ZooKeeperError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidPath(why) => write!(f, "invalid znode path: {why}"),
            Self::NoEnsemble => f.write_str("the scenario has no valid ZooKeeper connect string"),
            Self::Other(code) => write!(f, "ZooKeeper error: {}", error_code::describe(*code)),
            _ => write!(f, "ZooKeeper error: {self:?}"),
        }
    }
}

impl std::error::Error for ZooKeeperError {}

impl ZooKeeper {
    /// Opens a session in the calling guest, and waits until a server accepts it, however long that
    /// takes. By default, servers limit the session timeout to between 2 and 20 ticks.
    ///
    /// # Errors
    /// [`ZooKeeperError::NoEnsemble`], or the session expires before this call returns.
    pub async fn connect(session_timeout: Duration) -> Result<Self> {
        let Ok(servers) = ::guest::zookeeper_connect().parse::<ConnectString>() else {
            return Err(ZooKeeperError::NoEnsemble);
        };
        let client = Arc::new(ClientHandle::start(SessionClient {
            cnxn: ClientCnxn::new(servers, timeout_of(session_timeout)),
            state: SessionState::Disconnected,
            wants_close: false,
            last_tag: 0,
            unsent: Vec::new(),
            replies: SortedMap::new(),
            watches: SortedMap::new(),
            fired: SortedMap::new(),
        }));
        let connected = client.wait(|client| match client.state {
            SessionState::Disconnected => None,
            SessionState::Connected => Some(Ok(client.cnxn.session_id())),
            SessionState::Expired | SessionState::Closed => {
                Some(Err(ZooKeeperError::SessionExpired))
            }
        });
        let session_id = connected.await?;
        Ok(Self { client, session_id })
    }

    /// The id that [`Stat::ephemeral_owner`] shows for this session's ephemeral znodes.
    pub fn session_id(&self) -> SessionId {
        self.session_id
    }

    /// The current state of the session.
    pub fn state(&self) -> SessionState {
        self.client.update(|client| client.state)
    }

    /// Waits until the state differs from `from`, and returns it. This method is cancel safe.
    pub async fn state_changed(&self, from: SessionState) -> SessionState {
        self.client.wait(move |client| (client.state != from).then_some(client.state)).await
    }

    /// Creates a znode that anyone may access. Returns its path, with any sequential suffix.
    #[track_caller]
    pub fn create(
        &self,
        path: &str,
        data: &[u8],
        mode: CreateMode,
    ) -> impl Future<Output = Result<String>> {
        call("create znode", path, async move {
            // The suffix completes a path that ends with a slash.
            match mode {
                CreateMode::Persistent | CreateMode::Ephemeral => checked(path)?,
                _ => checked(&format!("{path}0"))?,
            };
            let request = Request::Create {
                path: path.into(),
                data: Some(Bytes::copy_from_slice(data)),
                acl: Acl::open_acl_unsafe(),
                flags: mode as i32,
            };
            match self.reply(self.submit(request)).await? {
                Response::Create { path } => Ok(path.to_string()),
                other => unreachable!("create returned {other:?}"),
            }
        })
    }

    /// Deletes a znode if it has this version. `None` matches any version.
    #[track_caller]
    pub fn delete(&self, path: &str, version: Option<i32>) -> impl Future<Output = Result<()>> {
        call("delete znode", path, async move {
            let version = version.unwrap_or(ANY_VERSION);
            let tag = self.submit(Request::Delete { path: checked(path)?, version });
            self.reply(tag).await.map(drop)
        })
    }

    /// Sets a znode's data if it has this version. `None` matches any version.
    #[track_caller]
    pub fn set_data(
        &self,
        path: &str,
        data: &[u8],
        version: Option<i32>,
    ) -> impl Future<Output = Result<Stat>> {
        call("set znode", path, async move {
            let data = Some(Bytes::copy_from_slice(data));
            let version = version.unwrap_or(ANY_VERSION);
            let tag = self.submit(Request::SetData { path: checked(path)?, data, version });
            self.stat_reply(tag).await?.ok_or(ZooKeeperError::NoNode)
        })
    }

    /// A znode's metadata; `None` if it does not exist.
    #[track_caller]
    pub fn exists(&self, path: &str) -> impl Future<Output = Result<Option<Stat>>> {
        call("exists znode", path, async move {
            let tag = self.submit(Request::Exists { path: checked(path)?, watch: false });
            self.stat_reply(tag).await
        })
    }

    /// Like [`Self::exists`], and watches for the znode's creation, deletion or new data.
    #[track_caller]
    pub fn exists_and_watch(
        &self,
        path: &str,
    ) -> impl Future<Output = Result<(Option<Stat>, Watch)>> {
        call("exists znode", path, async move {
            let tag = self.submit(Request::Exists { path: checked(path)?, watch: true });
            Ok((self.stat_reply(tag).await?, self.watch(tag)))
        })
    }

    /// A znode's data and metadata.
    #[track_caller]
    pub fn get_data(&self, path: &str) -> impl Future<Output = Result<(Vec<u8>, Stat)>> {
        call("get znode", path, async move {
            let tag = self.submit(Request::GetData { path: checked(path)?, watch: false });
            self.data_reply(tag).await
        })
    }

    /// Like [`Self::get_data`], and watches for the znode's deletion or new data.
    #[track_caller]
    pub fn get_data_and_watch(
        &self,
        path: &str,
    ) -> impl Future<Output = Result<(Vec<u8>, Stat, Watch)>> {
        call("get znode", path, async move {
            let tag = self.submit(Request::GetData { path: checked(path)?, watch: true });
            let (data, stat) = self.data_reply(tag).await?;
            Ok((data, stat, self.watch(tag)))
        })
    }

    /// The names of a znode's children, in no particular order.
    #[track_caller]
    pub fn get_children(&self, path: &str) -> impl Future<Output = Result<Vec<String>>> {
        call("list znode", path, async move {
            let tag = self.submit(Request::GetChildren { path: checked(path)?, watch: false });
            self.children_reply(tag).await
        })
    }

    /// Like [`Self::get_children`], and watches for the znode's deletion or other children.
    #[track_caller]
    pub fn get_children_and_watch(
        &self,
        path: &str,
    ) -> impl Future<Output = Result<(Vec<String>, Watch)>> {
        call("list znode", path, async move {
            let tag = self.submit(Request::GetChildren { path: checked(path)?, watch: true });
            Ok((self.children_reply(tag).await?, self.watch(tag)))
        })
    }

    /// Waits until the session's server has caught up with its leader. Reads may otherwise miss the
    /// writes of other sessions.
    #[track_caller]
    pub fn sync(&self, path: &str) -> impl Future<Output = Result<()>> {
        call("sync znode", path, async move {
            let tag = self.submit(Request::Sync { path: checked(path)? });
            self.reply(tag).await.map(drop)
        })
    }

    /// Closes the session, which deletes its ephemeral znodes. If no server can be reached, they
    /// remain until the session expires.
    pub async fn close(&self) {
        self.client.update(|client| client.wants_close = true);
        self.client.wait(|client| client.has_ended().then_some(())).await;
    }

    fn submit(&self, request: Request) -> u64 {
        self.client.update(|client| client.submit(request))
    }

    async fn reply(&self, tag: u64) -> Result<Response> {
        let reply = self.client.wait(move |client| client.replies.remove(&tag)).await;
        if matches!(reply, Err(ZooKeeperError::SessionExpired)) {
            time::sleep(CALL_TIME_MIN).await;
        }
        reply
    }

    async fn stat_reply(&self, tag: u64) -> Result<Option<Stat>> {
        match self.reply(tag).await {
            Ok(Response::Stat(stat)) => Ok(Some(stat)),
            Ok(other) => unreachable!("exists or setData returned {other:?}"),
            Err(ZooKeeperError::NoNode) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn data_reply(&self, tag: u64) -> Result<(Vec<u8>, Stat)> {
        match self.reply(tag).await? {
            Response::Data { data, stat } => Ok((data.unwrap_or_default().to_vec(), stat)),
            other => unreachable!("getData returned {other:?}"),
        }
    }

    async fn children_reply(&self, tag: u64) -> Result<Vec<String>> {
        match self.reply(tag).await? {
            Response::Children { children } => {
                Ok(children.iter().map(ToString::to_string).collect())
            }
            other => unreachable!("getChildren returned {other:?}"),
        }
    }

    fn watch(&self, tag: u64) -> Watch {
        let client = self.client.clone();
        Watch(Box::pin(async move { client.wait(move |client| client.take_fired(tag)).await }))
    }
}

#[track_caller]
fn call<T>(
    operation: &'static str,
    path: &str,
    request: impl Future<Output = Result<T>>,
) -> impl Future<Output = Result<T>> {
    Call::new(operation, path).run(request, describe_result)
}

fn checked(path: &str) -> Result<Arc<str>> {
    validate(path).map_err(|(_, why)| ZooKeeperError::InvalidPath(why))?;
    Ok(path.into())
}

/// The background part of a session. A request's tag also identifies its reply and its watch.
struct SessionClient {
    cnxn: ClientCnxn,
    state: SessionState,
    wants_close: bool,
    last_tag: u64,
    unsent: Vec<(u64, Request)>,
    replies: SortedMap<u64, Result<Response>>,
    watches: SortedMap<u64, WatchRegistration>,
    fired: SortedMap<u64, WatchEvent>,
}

struct WatchRegistration {
    path: Arc<str>,
    is_for_children: bool,
    /// Whether the reply has arrived. An earlier event is about a change that the reply includes.
    is_active: bool,
}

impl SessionClient {
    fn has_ended(&self) -> bool {
        matches!(self.state, SessionState::Expired | SessionState::Closed)
    }

    fn submit(&mut self, request: Request) -> u64 {
        self.last_tag += 1;
        if let Request::Exists { path, watch: true }
        | Request::GetData { path, watch: true }
        | Request::GetChildren { path, watch: true } = &request
        {
            let is_for_children = matches!(request, Request::GetChildren { .. });
            let watch = WatchRegistration { path: path.clone(), is_for_children, is_active: false };
            self.watches.insert(self.last_tag, watch);
        }
        self.unsent.push((self.last_tag, request));
        self.last_tag
    }

    fn take_fired(&mut self, tag: u64) -> Option<Result<WatchEvent>> {
        match self.fired.remove(&tag) {
            None if self.has_ended() => Some(Err(ZooKeeperError::SessionExpired)),
            event => event.map(Ok),
        }
    }

    fn apply(&mut self, event: SessionEvent) {
        match event {
            SessionEvent::Connected { .. } => self.state = SessionState::Connected,
            SessionEvent::Disconnected => self.state = SessionState::Disconnected,
            SessionEvent::Expired => self.state = SessionState::Expired,
            SessionEvent::Closed => self.state = SessionState::Closed,
            SessionEvent::Reply { tag, result, .. } => {
                if let Some(watch) = self.watches.get_mut(&tag) {
                    watch.is_active = true;
                }
                self.replies.insert(tag, result.map_err(ZooKeeperError::of));
            }
            SessionEvent::WatchFired { event_type, path } => self.fire_watches(event_type, &path),
        }
    }

    fn fire_watches(&mut self, event_type: i32, path: &str) {
        let event = match event_type {
            1 => WatchEvent::Created,
            2 => WatchEvent::Deleted,
            3 => WatchEvent::DataChanged,
            _ => WatchEvent::ChildrenChanged,
        };
        let triggered = self.watches.extract_if(|_, watch| {
            let is_of_kind = match event {
                WatchEvent::Created | WatchEvent::DataChanged => !watch.is_for_children,
                WatchEvent::ChildrenChanged => watch.is_for_children,
                WatchEvent::Deleted => true,
            };
            is_of_kind && watch.is_active && *watch.path == *path
        });
        self.fired.extend(triggered.map(|(tag, _)| (tag, event)));
    }
}

impl Client for SessionClient {
    fn handle(&mut self, input: Input, cx: &mut Context<'_, GuestEvent>) {
        let mut session_events = Vec::new();
        let events = cx.capture_events::<ClientCnxnEvent>(|cx| {
            if input == Input::Booted {
                self.cnxn.start(cx);
            }
            for (tag, request) in std::mem::take(&mut self.unsent) {
                self.cnxn.queue_packet(tag, request, cx);
            }
            if std::mem::take(&mut self.wants_close) && !self.has_ended() {
                self.cnxn.close(cx);
            }
            self.cnxn.handle(&input, cx, &mut session_events);
        });
        report_events(&events, cx);
        for event in session_events {
            self.apply(event);
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        self.cnxn.wake_at()
    }
}
