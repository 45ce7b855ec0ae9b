//! The traits through which axum, hyper and tonic use the simulated sockets.

#[cfg(feature = "axum")]
impl axum::serve::Listener for crate::net::TcpListener {
    type Io = crate::net::TcpStream;
    type Addr = std::net::SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        // As with tokio's listener, the error of one connection does not end the server.
        loop {
            if let Ok(accepted) = Self::accept(self).await {
                return accepted;
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<Self::Addr> {
        Self::local_addr(self)
    }
}

#[cfg(feature = "hyper")]
pub(crate) mod hyper {
    use std::io::{self, ErrorKind};
    use std::panic::Location;
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use http::Uri;
    use hyper_util::client::legacy::connect::{Connected, Connection};
    use hyper_util::rt::TokioIo;

    use crate::net::TcpStream;

    /// Connects to the host of an `http` URI. Pass it to hyper's `client::legacy::Builder::build`
    /// or to tonic's `Endpoint::connect_with_connector`. Requires the feature `hyper` or `tonic`.
    #[derive(Clone, Copy, Debug)]
    pub struct Connector(&'static Location<'static>);

    impl Connector {
        /// Reports show the calls on all of its connections with the caller's line.
        #[track_caller]
        #[expect(clippy::new_without_default, reason = "a derived caller would hide the line")]
        pub fn new() -> Self {
            Self(Location::caller())
        }
    }

    impl tower_service::Service<Uri> for Connector {
        type Response = TokioIo<TcpStream>;
        type Error = io::Error;
        type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, uri: Uri) -> Self::Future {
            let place = self.0;
            Box::pin(async move {
                let Some(host) = uri.host() else {
                    let message = format!("`{uri}` has no host");
                    return Err(io::Error::new(ErrorKind::InvalidInput, message));
                };
                let default_port = if uri.scheme_str() == Some("https") { 443 } else { 80 };
                let address = format!("{host}:{}", uri.port_u16().unwrap_or(default_port));
                TcpStream::connect_from(place, address).await.map(TokioIo::new)
            })
        }
    }

    impl Connection for TcpStream {
        fn connected(&self) -> Connected {
            Connected::new()
        }
    }
}

#[cfg(feature = "tonic")]
mod tonic {
    use std::io;
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use tonic::transport::server::{Connected, TcpConnectInfo};

    use crate::net::{TcpListener, TcpStream};

    /// For `serve_with_incoming`.
    impl futures_core::Stream for TcpListener {
        type Item = io::Result<TcpStream>;

        fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
            self.poll_accept(cx).map(|accepted| Some(accepted.map(|(stream, _)| stream)))
        }
    }

    impl Connected for TcpStream {
        type ConnectInfo = TcpConnectInfo;

        fn connect_info(&self) -> TcpConnectInfo {
            TcpConnectInfo {
                local_addr: self.local_addr().ok(),
                remote_addr: self.peer_addr().ok(),
            }
        }
    }
}
