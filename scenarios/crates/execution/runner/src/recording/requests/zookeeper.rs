//! Decodes the requests and replies on a ZooKeeper server's client port.

use kafka_wire::value::{Fields, Value};
use zookeeper::wire::client::{
    ConnectRequest, ConnectResponse, ReplyHeader, Request, RequestHeader,
};
use zookeeper::{error_code, opcode};

use super::description::{Body, SentRequest};
use crate::recording::client_connection::Frame;

fn fields(fields: impl IntoIterator<Item = (&'static str, Value)>) -> Value {
    Value::Struct(Fields(fields.into_iter().collect()))
}

pub(super) fn request(frame: Frame) -> Option<SentRequest> {
    if frame.is_handshake {
        let request = ConnectRequest::decode(frame.bytes).ok()?;
        let value = fields([
            ("session", Value::Text(request.session.to_string())),
            ("timeout_ms", Value::Number(request.timeout_ms.into())),
            ("last_zxid_seen", Value::Text(request.last_zxid_seen.to_string())),
        ]);
        let body = Body { api: "ConnectRequest", version: None, value };
        return Some(SentRequest { id: None, body, header: None, expects_response: true });
    }

    let (header, body) = RequestHeader::split(frame.bytes).ok()?;
    let (api, has_path) = match header.opcode {
        opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
            ("create", true)
        }
        opcode::DELETE => ("delete", true),
        opcode::EXISTS => ("exists", true),
        opcode::GET_DATA => ("getData", true),
        opcode::SET_DATA => ("setData", true),
        opcode::GET_CHILDREN | opcode::GET_CHILDREN2 => ("getChildren", true),
        opcode::SYNC => ("sync", true),
        opcode::MULTI => ("multi", false),
        opcode::PING => ("ping", false),
        opcode::SET_WATCHES | opcode::SET_WATCHES2 => ("setWatches", false),
        opcode::CLOSE_SESSION => ("closeSession", false),
        _ => ("request", false),
    };

    let paths = match Request::decode(header.opcode, body.clone()) {
        Ok(Request::Multi(operations)) => {
            let paths = operations.iter().filter_map(|operation| first_string(&operation.body()));
            Some(("paths", Value::List(paths.map(Value::Text).collect())))
        }
        _ if has_path => first_string(&body).map(|path| ("path", Value::Text(path))),
        _ => None,
    };
    let body = Body { api, version: None, value: fields(paths) };
    Some(SentRequest { id: Some(header.xid), body, header: None, expects_response: true })
}

/// The string at the start of a request's body, which is its path.
fn first_string(body: &[u8]) -> Option<String> {
    let (length, rest) = body.split_first_chunk()?;
    let text = rest.get(..usize::try_from(i32::from_be_bytes(*length)).ok()?)?;
    Some(String::from_utf8_lossy(text).into_owned())
}

pub(super) fn response(frame: Frame) -> Option<Value> {
    if frame.is_handshake {
        let response = ConnectResponse::decode(frame.bytes).ok()?;
        if response.timeout_ms <= 0 {
            let error = error_code::describe(error_code::SESSION_EXPIRED);
            return Some(fields([("error", Value::Text(error))]));
        }
        return Some(fields([
            ("session", Value::Text(response.session.to_string())),
            ("timeout_ms", Value::Number(response.timeout_ms.into())),
        ]));
    }
    let (header, _) = ReplyHeader::split(frame.bytes).ok()?;
    let zxid = ("zxid", Value::Text(header.zxid.to_string()));
    if header.err == error_code::OK {
        return Some(fields([zxid]));
    }
    Some(fields([("error", Value::Text(error_code::describe(header.err))), zxid]))
}
