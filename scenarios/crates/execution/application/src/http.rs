//! Splits a stream into HTTP/1.1 messages (RFC 9112).

use std::io::Read;

use httparse::{EMPTY_HEADER, Header, Status};

const HEADERS_MAX: usize = 128;
const CRLF_BYTES: usize = 2;
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The stream is not HTTP/1.
#[derive(Debug)]
pub struct NotHttp;

pub struct HttpRequest {
    pub method: String,
    /// Includes the query.
    pub path: String,
    pub body: Vec<u8>,
    pub idempotency_key: Option<String>,
    pub closes: bool,
    /// The size of the whole message.
    pub bytes: usize,
}

pub struct HttpResponse {
    pub status: u16,
    pub body: Vec<u8>,
    pub closes: bool,
}

fn header(headers: &[Header<'_>], name: &str) -> Option<String> {
    let found = headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
    Some(String::from_utf8_lossy(found.value).into_owned())
}

fn closes(headers: &[Header<'_>], minor_version: Option<u8>) -> bool {
    match header(headers, "connection") {
        Some(value) => value.eq_ignore_ascii_case("close"),
        // HTTP/1.0 closes the connection by default.
        None => minor_version == Some(0),
    }
}

/// Returns a complete body and its encoded size.
fn read_body(headers: &[Header<'_>], rest: &[u8]) -> Option<(Vec<u8>, usize)> {
    if header(headers, "transfer-encoding").is_none() {
        let length = header(headers, "content-length").map_or(Ok(0), |text| text.parse()).ok()?;
        return Some((rest.get(..length)?.to_vec(), length));
    }
    let mut body = Vec::new();
    let mut end = 0;
    loop {
        let Status::Complete((prefix, size)) = httparse::parse_chunk_size(rest.get(end..)?).ok()?
        else {
            return None;
        };
        end += prefix;
        if size == 0 {
            // Starts at the last chunk's line break, in case there are no trailers.
            let trailers =
                rest[end - CRLF_BYTES..].windows(4).position(|part| part == b"\r\n\r\n")?;
            return Some((body, end + trailers + CRLF_BYTES));
        }
        body.extend(rest[end..].get(..size as usize)?);
        end += size as usize + CRLF_BYTES;
    }
}

impl HttpRequest {
    /// Returns `None` until the first request is complete.
    pub fn parse(bytes: &[u8]) -> Result<Option<Self>, NotHttp> {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut request = httparse::Request::new(&mut headers);
        let Status::Complete(head) = request.parse(bytes).map_err(|_| NotHttp)? else {
            return Ok(None);
        };
        Ok(read_body(request.headers, &bytes[head..]).map(|(body, size)| Self {
            method: request.method.unwrap_or_default().to_owned(),
            path: request.path.unwrap_or_default().to_owned(),
            body,
            idempotency_key: header(request.headers, "idempotency-key")
                .or(header(request.headers, "x-idempotency-key")),
            closes: closes(request.headers, request.version),
            bytes: head + size,
        }))
    }

    /// The body without gzip compression.
    pub fn decoded_body(&self) -> Vec<u8> {
        let mut decoded = Vec::new();
        let is_gzip = self.body.starts_with(&GZIP_MAGIC)
            && flate2::read::GzDecoder::new(&self.body[..]).read_to_end(&mut decoded).is_ok();
        if is_gzip { decoded } else { self.body.clone() }
    }
}

impl HttpResponse {
    /// Returns `None` until the response to a request with this method is complete.
    pub fn parse(bytes: &[u8], method: &str, is_closed: bool) -> Option<Self> {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut response = httparse::Response::new(&mut headers);
        let Status::Complete(head) = response.parse(bytes).ok()? else { return None };
        let status = response.code?;
        let rest = &bytes[head..];
        let closes = closes(response.headers, response.version);
        if status < 200 {
            // An interim response, such as 100 Continue, precedes the final one.
            Self::parse(rest, method, is_closed)
        } else if method == "HEAD" || matches!(status, 204 | 304) {
            Some(Self { status, body: Vec::new(), closes })
        } else if header(response.headers, "content-length").is_some()
            || header(response.headers, "transfer-encoding").is_some()
        {
            read_body(response.headers, rest).map(|(body, _)| Self { status, body, closes })
        } else if is_closed {
            // A body without a length ends with the connection.
            Some(Self { status, body: rest.to_vec(), closes: true })
        } else {
            None
        }
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }
}

/// Encodes a response with a JSON body.
pub fn respond(request: &HttpRequest, status: u16, body: &str) -> Vec<u8> {
    let phrase = if status == 200 { "OK" } else { "Error" };
    let connection = if request.closes { "Connection: close\r\n" } else { "" };
    let retry = if status == 429 { "Retry-After: 1\r\n" } else { "" };
    let length = body.len();
    let body = if request.method == "HEAD" { "" } else { body };
    format!(
        "HTTP/1.1 {status} {phrase}\r\nContent-Type: application/json\r\n{connection}{retry}\
         Content-Length: {length}\r\n\r\n{body}"
    )
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_complete_only_with_its_last_byte() {
        for rest in [
            "Content-Length: 3\r\n\r\nabc",
            "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n",
            "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nA: b\r\n\r\n",
        ] {
            for end in 0..=rest.len() {
                let expected = (end == rest.len()).then(|| b"abc".to_vec());
                let text = format!("POST / HTTP/1.1\r\n{}", &rest[..end]);
                let request = HttpRequest::parse(text.as_bytes()).expect("the start is valid");
                assert!(request.as_ref().is_none_or(|request| request.bytes == text.len()));
                assert_eq!(request.map(|request| request.body), expected);
                let text = format!("HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 200 OK\r\n{}", &rest[..end]);
                let response = HttpResponse::parse(text.as_bytes(), "POST", false);
                assert_eq!(response.map(|response| response.body), expected);
            }
        }
    }
}
