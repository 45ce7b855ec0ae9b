//! Requests and replies over TCP. A connection carries one line of text in each direction, so that
//! reports can show it.

use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::str::FromStr;

use rehearsal::guest::net::{TcpListener, TcpStream};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

const PORT: u16 = 7000;

/// A message whose text is one line.
pub(super) trait Line: Display + FromStr + Send + Sync + 'static {}
impl<M: Display + FromStr + Send + Sync + 'static> Line for M {}

pub(super) async fn send(stream: &mut TcpStream, message: &impl Line) -> io::Result<()> {
    stream.write_all(format!("{message}\n").as_bytes()).await
}

async fn receive<M: Line>(stream: &mut TcpStream) -> io::Result<M> {
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).await?;
    let line = line.strip_suffix('\n').ok_or(ErrorKind::UnexpectedEof)?;
    Ok(line.parse().map_err(|_| ErrorKind::InvalidData)?)
}

/// Sends a request, and waits for the reply.
pub(super) async fn call<M: Line>(server: &str, request: &M) -> io::Result<M> {
    let mut stream = TcpStream::connect((server, PORT)).await?;
    send(&mut stream, request).await?;
    receive(&mut stream).await
}

/// Provides each request that arrives, with the connection for its reply.
pub(super) async fn listen<M: Line>() -> UnboundedReceiver<(M, TcpStream)> {
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await.expect("the port is free");
    let (queue, requests) = unbounded_channel();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let queue = queue.clone();
            tokio::spawn(async move {
                if let Ok(request) = receive(&mut stream).await {
                    queue.send((request, stream)).ok();
                }
            });
        }
    });
    requests
}
