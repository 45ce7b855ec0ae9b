//! A broker health check. It accepts any stream, so it works with both real and simulated sockets.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Length, API key 18 (`ApiVersions`), version 0, correlation id 7, no client id.
const REQUEST: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 255, 255];

/// Sends a request and waits for the start of the response. A successful connection is not enough,
/// because the kernel accepts connections even while the broker is paused.
pub async fn ping(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    stream.write_all(&REQUEST).await?;
    stream.read_u32().await?;
    Ok(())
}
