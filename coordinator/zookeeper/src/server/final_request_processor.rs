//! Builds request replies (`FinalRequestProcessor`). Reads are served from the tree, and write
//! replies come from the result of applying the transaction.

use bytes::Bytes;
use machine::Conn;

use crate::data_tree::{DataNode, DataTree, TxnEffect, WatchKind, WatchManager, path};
use crate::error_code;
use crate::id::{SessionId, Zxid};
use crate::server::acl::{check_acl, mask_digests, perms};
use crate::txn::Identity;
use crate::wire::client::{MAX_REPLY_FRAME, MultiResult, ReplyHeader, Request, Response};

/// Builds the response to a read from a client with these identities. Reading a znode's stat
/// requires no permission.
///
/// # Errors
/// Returns the error code for the reply.
pub fn process_read(
    request: &Request,
    session: SessionId,
    identities: &[Identity],
    tree: &DataTree,
) -> Result<Response, i32> {
    let find = |path: &str| {
        path::validate(path).map_err(|_| error_code::BAD_ARGUMENTS)?;
        tree.get(path).ok_or(error_code::NO_NODE)
    };
    let find_readable = |path: &str| {
        let node = find(path)?;
        check_acl(node.acl(), perms::READ, identities).map(|()| node)
    };
    let children = |node: &DataNode| node.children().iter().cloned().collect();
    match request {
        Request::Exists { path, .. } => Ok(Response::Stat(find(path)?.stat())),
        Request::GetData { path, .. } => {
            let node = find_readable(path)?;
            Ok(Response::Data { data: node.data().cloned(), stat: node.stat() })
        }
        Request::GetAcl { path } => {
            let node = find(path)?;
            check_acl(node.acl(), perms::READ | perms::ADMIN, identities)?;
            let is_admin = check_acl(node.acl(), perms::ADMIN, identities).is_ok();
            let acl = if is_admin { node.acl().clone() } else { mask_digests(node.acl()) };
            Ok(Response::Acl { acl, stat: node.stat() })
        }
        Request::GetChildren { path, .. } => {
            Ok(Response::Children { children: children(find_readable(path)?) })
        }
        Request::GetChildren2 { path, .. } => {
            let node = find_readable(path)?;
            Ok(Response::Children2 { children: children(node), stat: node.stat() })
        }
        Request::Sync { path } => Ok(Response::Sync { path: path.clone() }),
        Request::GetEphemerals { prefix } => {
            let paths = tree.ephemerals_of(session).filter(|path| path.starts_with(prefix.trim()));
            Ok(Response::Children { children: paths.cloned().collect() })
        }
        Request::GetAllChildrenNumber { path } => {
            find_readable(path)?;
            Ok(Response::Number(tree.all_children_number(path).try_into().unwrap_or(i32::MAX)))
        }
        Request::WhoAmI => Ok(Response::WhoAmI(identities.iter().map(user_of).collect())),
        Request::MultiRead(parts) => {
            multi_read(parts.iter().map(|part| process_read(part, session, identities, tree)))
        }
        Request::AddWatch { .. } => Ok(Response::Number(0)),
        Request::Ping
        | Request::Auth { .. }
        | Request::SetWatches { .. }
        | Request::SetWatches2 { .. }
        | Request::CheckWatches { .. }
        | Request::RemoveWatches { .. } => Ok(Response::Empty),
        _ => Err(error_code::UNIMPLEMENTED),
    }
}

/// `AuthenticationProvider.getUserName`
fn user_of(identity: &Identity) -> Identity {
    if &*identity.scheme == "digest"
        && let Some((user, _)) = identity.id.split_once(':')
    {
        Identity { scheme: identity.scheme.clone(), id: user.into() }
    } else {
        identity.clone()
    }
}

/// Collects the results of a multiRead. A small request could ask for gigabytes, so a reply too
/// large for any client to accept is an error here.
fn multi_read(parts: impl Iterator<Item = Result<Response, i32>>) -> Result<Response, i32> {
    let mut bytes = 0;
    let limited = parts.map(|part| {
        bytes += reply_frame(0, Zxid::ZERO, part.clone()).len();
        if bytes > MAX_REPLY_FRAME { Err(error_code::MARSHALLING_ERROR) } else { Ok(part) }
    });
    limited.collect::<Result<_, _>>().map(Response::MultiRead)
}

/// Registers or removes watches for a read, given its result.
///
/// # Errors
/// Returns an error code that replaces the result in the reply.
pub fn update_watches(
    request: &Request,
    result: &Result<Response, i32>,
    conn: Conn,
    watches: &mut WatchManager,
) -> Result<(), i32> {
    use WatchKind::{Children, Data, Persistent, PersistentRecursive};
    match request {
        // An exists watch on a missing znode fires when it is created.
        Request::Exists { path, watch: true } => watches.add_watch(Data, path, conn),
        _ if result.is_err() => {}
        Request::GetData { path, watch: true } => watches.add_watch(Data, path, conn),
        Request::GetChildren { path, watch: true }
        | Request::GetChildren2 { path, watch: true } => watches.add_watch(Children, path, conn),
        Request::AddWatch { path, mode: 0 } => watches.add_watch(Persistent, path, conn),
        Request::AddWatch { path, mode: 1 } => watches.add_watch(PersistentRecursive, path, conn),
        Request::AddWatch { .. } => return Err(error_code::MARSHALLING_ERROR),
        Request::SetWatches2 { paths, .. } => {
            let [.., persistent, recursive] = &**paths;
            persistent.iter().for_each(|path| watches.add_watch(Persistent, path, conn));
            recursive.iter().for_each(|path| watches.add_watch(PersistentRecursive, path, conn));
        }
        Request::MultiRead(parts) => {
            let Ok(Response::MultiRead(results)) = result else { return Ok(()) };
            for (part, result) in parts.iter().zip(results) {
                update_watches(part, result, conn, watches)?;
            }
        }
        Request::CheckWatches { path, watcher_type }
        | Request::RemoveWatches { path, watcher_type } => {
            let kinds: &[_] = match watcher_type {
                1 => &[Children],
                2 => &[Data],
                3 => &WatchKind::ALL,
                4 => &[Persistent],
                5 => &[PersistentRecursive],
                _ => return Err(error_code::MARSHALLING_ERROR),
            };
            if !kinds.iter().any(|kind| watches.contains(*kind, path, conn)) {
                return Err(error_code::NO_WATCHER);
            }
            if matches!(request, Request::RemoveWatches { .. }) {
                kinds.iter().for_each(|kind| watches.remove_watch(*kind, path, conn));
            }
        }
        _ => {}
    }
    Ok(())
}

/// Builds the response for the client that submitted a write.
///
/// # Errors
/// Returns the error code for the reply.
pub fn write_response(request: &Request, outcome: Result<TxnEffect, i32>) -> Result<Response, i32> {
    Ok(match outcome? {
        TxnEffect::Created { path, stat } if !matches!(request, Request::Create { .. }) => {
            Response::Create2 { path, stat }
        }
        TxnEffect::Created { path, .. } => Response::Create { path },
        TxnEffect::Changed(stat) => Response::Stat(stat),
        TxnEffect::Multi(parts) => {
            let Request::Multi(requests) = request else {
                return Err(error_code::MARSHALLING_ERROR);
            };
            let results = requests.iter().zip(parts);
            Response::Multi(results.map(|(request, part)| multi_result(request, part)).collect())
        }
        TxnEffect::Deleted | TxnEffect::Done => Response::Empty,
    })
}

fn multi_result(request: &Request, part: Result<TxnEffect, i32>) -> MultiResult {
    let has_stat = matches!(request, Request::CreateContainer { .. } | Request::CreateTtl { .. });
    match part {
        Err(code) => MultiResult::Error { code },
        Ok(TxnEffect::Created { path, stat }) if has_stat => MultiResult::Create2 { path, stat },
        Ok(TxnEffect::Created { path, .. }) => MultiResult::Create { path },
        Ok(TxnEffect::Changed(stat)) => MultiResult::SetData { stat },
        Ok(TxnEffect::Deleted) => MultiResult::Delete,
        Ok(TxnEffect::Done | TxnEffect::Multi(_)) => MultiResult::Check,
    }
}

pub fn reply_frame(xid: i32, zxid: Zxid, result: Result<Response, i32>) -> Bytes {
    match result {
        Ok(response) => response.frame(&ReplyHeader { xid, zxid, err: error_code::OK }),
        Err(err) => ReplyHeader { xid, zxid, err }.frame(),
    }
}
