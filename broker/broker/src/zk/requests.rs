//! Helpers for ZooKeeper requests and replies, named after the methods of Java's `ZooKeeper`.

use std::sync::Arc;

use bytes::Bytes;
use zookeeper::txn::Acl;
use zookeeper::wire::client::{CreateFlags, MultiOp, Request, Response, Stat};

pub fn get_data(path: impl Into<Arc<str>>, watch: bool) -> Request {
    Request::GetData { path: path.into(), watch }
}

pub fn exists(path: impl Into<Arc<str>>, watch: bool) -> Request {
    Request::Exists { path: path.into(), watch }
}

pub fn get_children(path: impl Into<Arc<str>>, watch: bool) -> Request {
    Request::GetChildren { path: path.into(), watch }
}

/// The reply also contains the znode's own stat.
pub fn get_children2(path: impl Into<Arc<str>>, watch: bool) -> Request {
    Request::GetChildren2 { path: path.into(), watch }
}

/// A write outside of a transaction.
pub fn write(operation: MultiOp) -> Request {
    match operation {
        MultiOp::Check { path, .. } => Request::Exists { path, watch: false },
        operation => operation,
    }
}

/// Creates a persistent znode.
pub fn create(path: impl Into<Arc<str>>, data: Option<Vec<u8>>) -> MultiOp {
    create_with(path, data, CreateFlags { ephemeral: false, sequential: false })
}

pub fn create_ephemeral(path: impl Into<Arc<str>>, data: Option<Vec<u8>>) -> MultiOp {
    create_with(path, data, CreateFlags { ephemeral: true, sequential: false })
}

/// Creates a persistent znode with a sequential suffix.
pub fn create_sequential(path: impl Into<Arc<str>>, data: Vec<u8>) -> MultiOp {
    create_with(path, Some(data), CreateFlags { ephemeral: false, sequential: true })
}

fn create_with(path: impl Into<Arc<str>>, data: Option<Vec<u8>>, flags: CreateFlags) -> MultiOp {
    let path = path.into();
    let data = data.map(Bytes::from);
    MultiOp::Create { path, data, acl: Acl::open_acl_unsafe(), flags: flags.to_wire() }
}

/// `version` is the expected znode version, or -1 to match any version.
pub fn set_data(path: impl Into<Arc<str>>, data: Vec<u8>, version: i32) -> MultiOp {
    MultiOp::SetData { path: path.into(), data: Some(data.into()), version }
}

/// Deletes a znode regardless of its version.
pub fn delete(path: impl Into<Arc<str>>) -> MultiOp {
    MultiOp::Delete { path: path.into(), version: -1 }
}

/// The data and the stat in a reply to `getData`.
pub fn data_and_stat<E>(reply: &Result<Response, E>) -> Option<(&[u8], &Stat)> {
    match reply {
        Ok(Response::Data { data, stat }) => Some((data.as_deref().unwrap_or_default(), stat)),
        _ => None,
    }
}

/// The names in a reply to `getChildren`, sorted; empty if the znode does not exist.
pub fn children<E>(reply: &Result<Response, E>) -> Vec<Arc<str>> {
    let mut names = match reply {
        Ok(Response::Children { children } | Response::Children2 { children, .. }) => {
            children.clone()
        }
        _ => Vec::new(),
    };
    names.sort();
    names
}
