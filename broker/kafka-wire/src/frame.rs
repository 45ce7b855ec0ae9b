//! Messages with their headers. Encoded frames include the length prefix; frames to decode do not.

use crate::error;
use crate::messages::StrBytes;
use bytes::{Buf, BufMut, Bytes};

use super::api_versions::ApiVersionRanges;
use super::by_topic::{MessageReader, put_numbers};
use super::codec::{Codec, Reader};
use super::{Api, ApiRequest, Body, DecodedRequest, Malformed, Request, RequestError, Response};

/// Decodes a request of a supported API and version. No input makes this panic, or allocate more
/// than a small multiple of its length.
///
/// # Errors
/// See [`RequestError`].
pub fn decode_request(
    mut frame: Bytes,
    supported: &ApiVersionRanges,
) -> Result<DecodedRequest, RequestError> {
    if frame.len() < 8 {
        return Err(RequestError::Malformed(truncated_header()));
    }
    let mut head = &frame[..8];
    let key = head.get_i16();
    let version = head.get_i16();
    let correlation_id = head.get_i32();
    let api = match Api::of(key) {
        Some(api) if supported.supports(api, version) => api,
        Some(Api::ApiVersions) => return Err(RequestError::ApiVersions { correlation_id }),
        _ => return Err(RequestError::Unsupported { key, version }),
    };
    let joins = matches!(api, Api::JoinGroup | Api::ConsumerGroupHeartbeat);
    let client_id = if joins { read_client_id(&frame) } else { None };
    let body = header_len(&frame, api, version).and_then(|header| {
        frame.advance(header);
        Request::decode(api, frame, version).ok_or_else(invalid_body)
    });
    let body = body.map_err(RequestError::Malformed)?;
    Ok(DecodedRequest { version, correlation_id, client_id, body })
}

/// Decodes a Produce or Fetch request into an earlier request of the same API, reusing its memory
/// and topic names. Returns the version and correlation id. If this returns `None`, fall back to
/// [`decode_request`].
pub fn read_request(
    frame: &Bytes,
    supported: &ApiVersionRanges,
    earlier: &mut Request,
) -> Option<(i16, i32)> {
    let mut head = &frame.first_chunk::<8>()?[..];
    let key = head.get_i16();
    let version = head.get_i16();
    let correlation_id = head.get_i32();
    let api = earlier.api();
    if key != api.key() || !supported.supports(api, version) {
        return None;
    }
    let body = frame.get(header_len(frame, api, version).ok()?..)?;
    match earlier {
        Request::Produce(earlier) => earlier.read_over(frame, body, version)?,
        Request::Fetch(earlier) => earlier.read_over(frame, body, version)?,
        _ => return None,
    }
    Some((version, correlation_id))
}

/// The client id in the header, unless it is missing or invalid.
fn read_client_id(frame: &Bytes) -> Option<StrBytes> {
    let length = i16::from_be_bytes(*frame.get(8..)?.first_chunk()?);
    let end = 10 + usize::try_from(length).ok()?;
    (end <= frame.len()).then(|| StrBytes::from_utf8(frame.slice(10..end)))?
}

/// The length of a request's header.
#[inline(always)]
fn header_len(frame: &Bytes, api: Api, version: i16) -> Result<usize, Malformed> {
    let mut length = 8;
    if has_client_id(api, version) {
        let id_length = frame.get(length..).and_then(<[u8]>::first_chunk);
        let id_length = i16::from_be_bytes(*id_length.ok_or_else(truncated_header)?);
        if id_length < -1 {
            return Err(truncated_header());
        }
        length += 2 + usize::try_from(id_length).unwrap_or(0);
    }
    let rest = frame.get(length..).ok_or_else(truncated_header)?;
    if api.is_flexible(version) {
        length += tags_len(frame, rest)?;
    }
    Ok(length)
}

/// The length of the tagged fields at the start of `rest`, the unread part of the frame.
#[inline(always)]
fn tags_len(frame: &Bytes, rest: &[u8]) -> Result<usize, Malformed> {
    let mut reader = MessageReader::<true>::new(frame, rest);
    reader.skip_tags().ok_or_else(truncated_header)?;
    Ok(rest.len() - reader.remaining())
}

/// Version 0 of ControlledShutdown has no client id.
fn has_client_id(api: Api, version: i16) -> bool {
    (api, version) != (Api::ControlledShutdown, 0)
}

fn truncated_header() -> Malformed {
    Malformed::new("an incomplete header")
}

fn invalid_body() -> Malformed {
    Malformed::new("a message with invalid lengths or text")
}

/// Encodes a request with the matching header version, omitting fields that do not exist in this
/// version.
pub fn encode_request(body: &Request, version: i16, correlation_id: i32, client_id: &str) -> Bytes {
    let mut frame = Vec::new();
    write_request(&mut frame, body, version, correlation_id, client_id);
    frame.into()
}

/// Like [`encode_request`], but writes into an empty buffer.
pub fn write_request(
    frame: &mut Vec<u8>,
    body: &Request,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) {
    let api = body.api();
    allocate_if_new(frame, body);
    put_numbers! { frame; 0_i32, api.key(), version, correlation_id }
    if has_client_id(api, version) {
        let length = i16::try_from(client_id.len()).expect("client ids are short");
        frame.put_i16(length);
        frame.put_slice(client_id.as_bytes());
    }
    if api.is_flexible(version) {
        frame.put_u8(0);
    }
    body.encode(frame, version);
    set_length_prefix(frame);
}

/// Encodes a response with the matching header version, omitting fields that do not exist in this
/// version.
pub fn encode_response(body: &Response, version: i16, correlation_id: i32) -> Bytes {
    let mut frame = Vec::new();
    write_response(&mut frame, body, version, correlation_id);
    frame.into()
}

/// Like [`encode_response`], but writes into an empty buffer.
pub fn write_response(frame: &mut Vec<u8>, body: &Response, version: i16, correlation_id: i32) {
    allocate_if_new(frame, body);
    frame.put_i32(0);
    frame.put_i32(correlation_id);
    if has_response_header_tags(body.api(), version) {
        frame.put_u8(0);
    }
    body.encode(frame, version);
    set_length_prefix(frame);
}

/// Responses to ApiVersions never have tagged fields in their header, because the client does not
/// yet know which versions the broker supports (KIP-511).
fn has_response_header_tags(api: Api, version: i16) -> bool {
    api.is_flexible(version) && api != Api::ApiVersions
}

/// An initial buffer size that fits most messages, excluding their records.
const MESSAGE_OVERHEAD: usize = 240;

#[inline(always)]
fn allocate_if_new(frame: &mut Vec<u8>, body: &impl Body) {
    if frame.capacity() == 0 {
        frame.reserve(MESSAGE_OVERHEAD + body.records_len());
    }
}

pub(crate) fn finish_frame(mut frame: Vec<u8>) -> Bytes {
    set_length_prefix(&mut frame);
    frame.into()
}

fn set_length_prefix(frame: &mut [u8]) {
    let length = i32::try_from(frame.len() - 4).expect("a message is far smaller than 2 GiB");
    frame[..4].copy_from_slice(&length.to_be_bytes());
}

/// The correlation id of a response.
pub fn correlation_id(frame: &Bytes) -> Option<i32> {
    frame.first_chunk::<4>().map(|bytes| i32::from_be_bytes(*bytes))
}

/// Like [`decode_response`], but decodes into an earlier response. Produce and Fetch reuse its
/// memory and topic names.
///
/// # Errors
/// As for [`decode_request`].
pub fn read_response(
    frame: &Bytes,
    api: Api,
    version: i16,
    earlier: &mut Response,
) -> Result<(), Malformed> {
    let mut body = frame.get(4..).ok_or_else(truncated_header)?;
    if has_response_header_tags(api, version) {
        body = &body[tags_len(frame, body)?..];
    }
    let read = match (api, earlier) {
        (Api::Produce, Response::Produce(earlier)) => earlier.read_over(frame, body, version),
        (Api::Fetch, Response::Fetch(earlier)) => earlier.read_over(frame, body, version),
        (_, other) => {
            return decode_response(frame.clone(), api, version).map(|decoded| *other = decoded);
        }
    };
    read.ok_or_else(invalid_body)
}

/// Decodes the response to a request of this API and version.
///
/// # Errors
/// As for [`decode_request`].
pub fn decode_response(frame: Bytes, api: Api, version: i16) -> Result<Response, Malformed> {
    let body = response_body(frame, api, version)?;
    // A broker rejects an ApiVersions request that is too new with a version 0 response (KIP-511).
    let is_too_new =
        api == Api::ApiVersions && body.starts_with(&error::UNSUPPORTED_VERSION.to_be_bytes());
    Response::decode(api, body, if is_too_new { 0 } else { version }).ok_or_else(invalid_body)
}

/// Like [`decode_response`], for a statically known request type.
///
/// # Errors
/// As for [`decode_request`].
pub fn decode_response_to<R: ApiRequest>(
    frame: Bytes,
    version: i16,
) -> Result<R::Response, Malformed> {
    let body = response_body(frame, R::API, version)?;
    Codec::read(&mut Reader::new(body, R::API.encoding(version))).ok_or_else(invalid_body)
}

fn response_body(mut frame: Bytes, api: Api, version: i16) -> Result<Bytes, Malformed> {
    if !(0..=api.highest_version()).contains(&version) {
        return Err(Malformed::new("a response in an unsupported version"));
    }
    if frame.len() < 4 {
        return Err(truncated_header());
    }
    frame.advance(4);
    if has_response_header_tags(api, version) {
        frame.advance(tags_len(&frame, &frame)?);
    }
    Ok(frame)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_broker_rejects_api_versions_in_version_0() {
        let frame = Bytes::from_static(&[0, 0, 0, 7, 0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 3]);
        let Ok(Response::ApiVersions(body)) = decode_response(frame, Api::ApiVersions, 4) else {
            panic!("the response is not decoded");
        };
        assert_eq!(body.error_code, error::UNSUPPORTED_VERSION);
        assert_eq!(body.api_keys[0].max_version, 3);
    }
}
