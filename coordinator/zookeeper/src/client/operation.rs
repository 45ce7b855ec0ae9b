//! Converts requests and responses into the operations and outcomes shown in events, and adds or
//! removes the chroot of their paths.

use std::sync::Arc;

use bytes::Bytes;

use super::{ClientError, ConnectString};
use crate::error_code;
use crate::event::{Operation, OperationOutcome};
use crate::wire::client::{CreateFlags, MultiResult, Request, Response};

/// A request as shown in events; `None` for requests that do not concern a znode's data.
pub(super) fn operation(request: &Request) -> Option<Operation> {
    Some(match request.clone() {
        Request::Create { path, data, acl, flags }
        | Request::Create2 { path, data, acl, flags } => {
            let CreateFlags { ephemeral, sequential } =
                CreateFlags::from_wire(flags).unwrap_or_default();
            Operation::Create { path, data: data_or_empty(&data), acl, ephemeral, sequential }
        }
        Request::Delete { path, version } => Operation::Delete { path, version },
        Request::SetData { path, data, version } => {
            Operation::SetData { path, data: data_or_empty(&data), version }
        }
        Request::GetData { path, watch } => Operation::GetData { path, watch },
        Request::Exists { path, watch } => Operation::Exists { path, watch },
        Request::GetChildren { path, watch } | Request::GetChildren2 { path, watch } => {
            Operation::GetChildren { path, watch }
        }
        Request::Sync { path } => Operation::Sync { path },
        Request::Multi(parts) => Operation::Multi(parts.iter().filter_map(operation).collect()),
        Request::Check { path, version } => Operation::Check { path, version },
        _ => return None,
    })
}

/// Events do not distinguish null data from empty data.
fn data_or_empty(data: &Option<Bytes>) -> Arc<[u8]> {
    data.as_deref().unwrap_or_default().into()
}

/// The outcome of a request as shown in events. Paths include the chroot.
pub(super) fn outcome(
    request: &Request,
    result: &Result<Response, ClientError>,
) -> OperationOutcome {
    let response = match result {
        Ok(response) => response,
        Err(ClientError::ServerError(code)) => return OperationOutcome::ServerError(*code),
        Err(ClientError::ConnectionLoss) => return OperationOutcome::ConnectionLoss,
        Err(ClientError::SessionExpired) => return OperationOutcome::SessionExpired,
    };
    match response {
        Response::Create { path } | Response::Create2 { path, .. } => {
            OperationOutcome::Succeeded { path: Some(path.clone()), version: None }
        }
        Response::Stat(stat) if matches!(request, Request::Exists { .. }) => {
            let version = stat.version;
            let mzxid = stat.mzxid;
            let ephemeral_owner = stat.ephemeral_owner;
            OperationOutcome::Exists { version, mzxid, ephemeral_owner }
        }
        Response::Stat(stat) => {
            OperationOutcome::Succeeded { path: None, version: Some(stat.version) }
        }
        Response::Data { data, stat } => {
            let data = data_or_empty(data);
            let version = stat.version;
            let mzxid = stat.mzxid;
            OperationOutcome::Data { data, version, mzxid }
        }
        Response::Children { children } | Response::Children2 { children, .. } => {
            OperationOutcome::Children(children.as_slice().into())
        }
        Response::Acl { .. }
        | Response::Sync { .. }
        | Response::Multi(_)
        | Response::MultiRead(_)
        | Response::Number(_)
        | Response::WhoAmI(_)
        | Response::Empty => OperationOutcome::Succeeded { path: None, version: None },
    }
}

/// The error code of a failed multi, which is in the per-operation results rather than the reply
/// header. Operations before the failed one have code 0.
pub(super) fn multi_error(response: &Response) -> Option<i32> {
    let Response::Multi(results) = response else { return None };
    results.iter().find_map(|result| match result {
        MultiResult::Error { code } if *code != error_code::OK => Some(*code),
        _ => None,
    })
}

/// The request with the chroot added to its paths.
pub(super) fn prepend_chroot(connect: &ConnectString, mut request: Request) -> Request {
    if connect.chroot().is_some() {
        for path in request.paths_mut() {
            *path = connect.prepend_chroot(path);
        }
    }
    request
}

/// The response with the chroot removed from its paths.
pub(super) fn strip_chroot(connect: &ConnectString, mut response: Response) -> Response {
    match &mut response {
        Response::Create { path } | Response::Create2 { path, .. } | Response::Sync { path } => {
            *path = connect.strip_chroot(path);
        }
        Response::Multi(results) => {
            for result in results {
                if let MultiResult::Create { path } | MultiResult::Create2 { path, .. } = result {
                    *path = connect.strip_chroot(path);
                }
            }
        }
        _ => {}
    }
    response
}
