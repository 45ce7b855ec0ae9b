//! The HTTP server for `rehearsal ui`, `learn` and `up`. It listens only on loopback, and every URL
//! path starts with a random token: `http://127.0.0.1:PORT/TOKEN/`.
//!
//! Any web page can send requests to loopback, even under its own host name (DNS rebinding).
//! Requests with a non-local `Host` or a foreign `Origin` are therefore rejected, even if the token
//! is valid.
//!
//! The metrics endpoint of `up` is read-only and public, so it has neither restriction.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bytes::Bytes;
use explore::parallel::STACK_SIZE;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{self, HeaderMap};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

/// The default for the maximum size of a request body, in MiB.
const BODY_MIB_MAX: usize = 1;
/// The backoff after a failed `accept`, for example when file descriptors are exhausted.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// A request with a valid token.
#[derive(Clone)]
pub struct AuthorizedRequest {
    /// The HTTP method, such as `GET` or `POST`.
    pub method: String,
    /// The path after `/TOKEN/`, without the query string.
    pub path: String,
    /// The `Request-Id` header, by which a client refers to its request later.
    pub id: Option<String>,
    pub body: Bytes,
}

pub struct Response {
    status: u16,
    content_type: &'static str,
    body: String,
}

impl Response {
    pub fn ok(content_type: &'static str, body: String) -> Self {
        Self { status: 200, content_type, body }
    }

    pub fn json(value: &impl serde::Serialize) -> Self {
        let json = serde_json::to_string(value).expect("responses serialise to JSON");
        Self::ok("application/json", json)
    }

    /// An error response with the body `{"error": MESSAGE}`.
    pub fn error(status: u16, message: &str) -> Self {
        Self { status, ..Self::json(&serde_json::json!({ "error": message })) }
    }
}

type Handler = Arc<dyn Fn(&AuthorizedRequest) -> Response + Send + Sync>;

pub struct HttpServer {
    listener: std::net::TcpListener,
    address: SocketAddr,
    /// `None` for a public server.
    token: Option<Arc<str>>,
    body_mib_max: usize,
}

impl HttpServer {
    /// Binds to a loopback port, or to any free port if `port` is 0.
    pub fn bind(port: u16) -> io::Result<Self> {
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
        let token = Some(format!("{:032x}", u128::from_le_bytes(random)).into());
        Ok(Self { token, ..Self::bind_public(Ipv4Addr::LOCALHOST, port)? })
    }

    /// Binds a server that responds to anyone who can reach it.
    pub fn bind_public(host: Ipv4Addr, port: u16) -> io::Result<Self> {
        let listener = std::net::TcpListener::bind((host, port))?;
        listener.set_nonblocking(true)?;
        Ok(Self {
            address: listener.local_addr()?,
            listener,
            token: None,
            body_mib_max: BODY_MIB_MAX,
        })
    }

    /// Sets the maximum size of a request body, in MiB.
    pub fn with_body_limit(self, body_mib_max: usize) -> Self {
        Self { body_mib_max, ..self }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The base URL: `http://127.0.0.1:PORT/TOKEN/`.
    pub fn url(&self) -> String {
        let token = self.token.as_ref().map(|token| format!("{token}/"));
        format!("http://{}/{}", self.address, token.unwrap_or_default())
    }

    /// Serves on a dedicated thread, which exits only if the server fails to start. Each request is
    /// handled on a separate thread, so `handler` may block.
    pub fn spawn(
        self,
        handler: impl Fn(&AuthorizedRequest) -> Response + Send + Sync + 'static,
    ) -> JoinHandle<io::Result<Infallible>> {
        thread::spawn(move || runtime()?.block_on(self.accept(Arc::new(handler))))
    }

    async fn accept(self, handler: Handler) -> io::Result<Infallible> {
        let listener = TcpListener::from_std(self.listener)?;
        let body_mib_max = self.body_mib_max;
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_BACKOFF).await;
                continue;
            };
            let token = self.token.clone();
            let handler = handler.clone();
            let service = service_fn(move |request| {
                let response = handle(request, token.clone(), body_mib_max, handler.clone());
                async { encode(response.await) }
            });
            // Setting a timer makes hyper close a connection that sends no request within 30 s.
            let mut http = http1::Builder::new();
            http.timer(TokioTimer::new()).half_close(true);
            tokio::spawn(http.serve_connection(TokioIo::new(stream), service));
        }
    }
}

fn runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().thread_stack_size(STACK_SIZE).build()
}

async fn handle(
    request: hyper::Request<Incoming>,
    token: Option<Arc<str>>,
    body_mib_max: usize,
    handler: Handler,
) -> Response {
    let (head, body) = request.into_parts();
    if token.is_some() && !is_local(&head.headers) {
        return Response::error(403, "request rejected: foreign Host or Origin header");
    }

    let path = match &token {
        Some(token) => path_after(token, head.uri.path()),
        None => Some(head.uri.path().trim_start_matches('/')),
    };
    let Some(path) = path else {
        return Response::error(403, "invalid token: use the full URL that rehearsal printed");
    };

    let Ok(body) = Limited::new(body, body_mib_max << 20).collect().await else {
        let message = format!("the request body is incomplete or larger than {body_mib_max} MiB");
        return Response::error(413, &message);
    };
    let request = AuthorizedRequest {
        method: head.method.to_string(),
        path: path.to_owned(),
        id: head.headers.get("request-id").and_then(|id| id.to_str().ok()).map(str::to_owned),
        body: body.to_bytes(),
    };
    // Handlers may block, which must not hold up other connections.
    let response = tokio::task::spawn_blocking(move || handler(&request)).await;
    response.unwrap_or_else(|_| Response::error(500, "rehearsal panicked; see its terminal output"))
}

/// Whether `Host` is a loopback name and `Origin`, if present, matches it. The port in `Host` is
/// not checked, because a tunnel may use a different one.
fn is_local(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    ["127.0.0.1", "localhost"].contains(&name)
        && headers.get(header::ORIGIN).is_none_or(|origin| *origin == format!("http://{host}"))
}

/// Returns the rest of the path if it starts with the token. The comparison takes constant time, so
/// it does not leak how much of a token was correct.
fn path_after<'p>(token: &str, path: &'p str) -> Option<&'p str> {
    let path = path.strip_prefix('/')?;
    let (given, rest) = path.split_once('/').unwrap_or((path, ""));
    let difference = given.bytes().zip(token.bytes()).fold(0, |all, (a, b)| all | (a ^ b));
    if given.len() == token.len() && difference == 0 { Some(rest) } else { None }
}

fn encode(response: Response) -> hyper::http::Result<hyper::Response<Full<Bytes>>> {
    hyper::Response::builder()
        .status(response.status)
        .header(header::CONTENT_TYPE, response.content_type)
        .header(header::CACHE_CONTROL, "no-store")
        .header(header::REFERRER_POLICY, "no-referrer")
        .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .header(header::X_FRAME_OPTIONS, "DENY")
        .body(response.body.into())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn only_local_requests_with_the_token_are_handled() {
        let server = HttpServer::bind(0).expect("a port is free");
        let address = server.address;
        let token = server.token.clone().expect("the server is private");
        assert_eq!(server.url(), format!("http://127.0.0.1:{}/{token}/", address.port()));
        server.spawn(|request| Response::json(&(&request.method, &request.path, &request.body)));
        let handled = r#"["POST","a/b",[120]]"#;
        for (token, headers, expected) in [
            (&*token, "Host: 127.0.0.1:1", handled),
            (&*token, "Host: localhost:1\r\nOrigin: http://localhost:1", handled),
            (&*token, "Host: localhost:1\r\nOrigin: http://localhost:2", "foreign"),
            (&*token, "Host: localhost:1\r\nOrigin: null", "foreign"),
            (&*token, "Host: localhost.example.com:1", "foreign"),
            (&token[..31], "Host: localhost", "invalid token"),
            (&"0".repeat(32), "Host: localhost", "invalid token"),
        ] {
            let mut stream =
                std::net::TcpStream::connect(address).expect("the server is listening");
            let rest = "Connection: close\r\nContent-Length: 1\r\n\r\nx";
            let request = format!("POST /{token}/a/b?c HTTP/1.1\r\n{headers}\r\n{rest}");
            stream.write_all(request.as_bytes()).expect("the request is sent");
            let response = cluster::text::Reader::EXACT.read_from(stream);
            let response = response.expect("the server responds");
            assert!(response.contains(expected), "{request}\n{response}");
        }
    }
}
