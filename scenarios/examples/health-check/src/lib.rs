//! A health check for a broker. It takes any stream, so it works with a real socket and with a
//! simulated one.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Length, API key 18 (`ApiVersions`), version 0, correlation id 7, no client id.
const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 255, 255];

/// Sends a request, and waits for the response to begin. A connection alone proves nothing: the
/// kernel accepts it even for a broker that is paused.
pub async fn ping(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    stream.write_all(&REQUEST).await?;
    stream.read_u32().await?;
    Ok(())
}
