//! The same exchange over one TCP connection on rehearsal, turmoil and moonpool.
//! `.ci/run ping-pong` compares their instruction counts.
//!
//! Usage: `ping_pong rehearsal|turmoil|moonpool tcp|http COUNT`.

use std::convert::Infallible;
use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Full};
use hyper::{Request, Response, client, server, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

type Result = std::result::Result<(), Box<dyn Error>>;

const ROUND_TRIP_MAX: Duration = Duration::from_millis(10);

#[derive(Clone, Copy)]
struct Exchange {
    is_http: bool,
    round_trips: u32,
}

impl Exchange {
    fn duration(self) -> Duration {
        ROUND_TRIP_MAX * (self.round_trips + 1)
    }

    async fn serve(self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> Result {
        if self.is_http {
            let service = service_fn(|_| async {
                Ok::<_, Infallible>(Response::new(Full::new(Bytes::from_static(b"pong"))))
            });
            let mut builder = server::conn::http1::Builder::new();
            builder.auto_date_header(false);
            return Ok(builder.serve_connection(TokioIo::new(stream), service).await?);
        }
        while let Ok(number) = stream.read_u32().await {
            stream.write_u32(number).await?;
        }
        Ok(())
    }

    async fn ask(self, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> Result {
        if self.is_http {
            return self.ask_over_http(stream).await;
        }
        for number in 0..self.round_trips {
            stream.write_u32(number).await?;
            assert_eq!(stream.read_u32().await?, number);
        }
        Ok(())
    }

    async fn ask_over_http(self, stream: impl AsyncRead + AsyncWrite + Unpin) -> Result {
        let (mut sender, connection) = client::conn::http1::handshake(TokioIo::new(stream)).await?;
        let requests = async move {
            for _ in 0..self.round_trips {
                sender.ready().await?;
                let response = sender.send_request(Request::new(Empty::<Bytes>::new())).await?;
                assert_eq!(response.into_body().collect().await?.to_bytes(), "pong");
            }
            Ok(())
        };
        // moonpool has no tokio runtime on which to spawn the connection.
        tokio::try_join!(requests, connection)?;
        Ok(())
    }
}

fn on_rehearsal(exchange: Exchange) -> Result {
    use rehearsal::guest::net::{TcpListener, TcpStream};
    let builder = rehearsal::Scenario::builder("ping-pong")
        .duration(exchange.duration())
        .guest_server("server", move || async move {
            let (stream, _) = TcpListener::bind("0.0.0.0:7").await?.accept().await?;
            exchange.serve(stream).await
        })
        .guest_client("client", move || async move {
            exchange.ask(TcpStream::connect("server:7").await?).await
        });
    // `holds` would run the seed twice.
    assert_eq!(builder.build()?.run_unchecked()?[0].verdict, rehearsal::Verdict::Pass);
    Ok(())
}

fn on_turmoil(exchange: Exchange) -> Result {
    use turmoil::net::{TcpListener, TcpStream};
    let mut builder = turmoil::Builder::new();
    // Without latency, turmoil has no idle ticks, which is its best case.
    builder.simulation_duration(exchange.duration()).max_message_latency(Duration::ZERO);
    let mut sim = builder.build();
    sim.host("server", move || async move {
        let (stream, _) = TcpListener::bind("0.0.0.0:7").await?.accept().await?;
        exchange.serve(stream).await
    });
    sim.client("client", async move { exchange.ask(TcpStream::connect("server:7").await?).await });
    sim.run()
}

mod moonpool {
    use async_trait::async_trait;
    use moonpool_sim::{
        NetworkFaultMask, NetworkProvider, Process, SimContext, SimulationBuilder,
        SimulationResult, TcpListenerTrait, Workload,
    };
    use tokio_util::compat::FuturesAsyncReadCompatExt;

    use super::{Exchange, Result};

    #[async_trait]
    impl Process for Exchange {
        fn name(&self) -> &str {
            "server"
        }

        async fn run(&mut self, ctx: &SimContext) -> SimulationResult<()> {
            let (stream, _) = ctx.network().bind(ctx.my_ip()).await?.accept().await?;
            self.serve(stream.compat()).await.expect("there are no faults");
            Ok(())
        }
    }

    #[async_trait]
    impl Workload for Exchange {
        fn name(&self) -> &str {
            "client"
        }

        async fn run(&mut self, ctx: &SimContext) -> SimulationResult<()> {
            let server = ctx.topology().ips_in_group("server")[0].clone();
            let stream = ctx.network().connect(&server).await?;
            self.ask(stream.compat()).await.expect("there are no faults");
            Ok(())
        }
    }

    pub fn run(exchange: Exchange) -> Result {
        let report = SimulationBuilder::new()
            .processes(1, move || Box::new(exchange))
            .workload_factory(move || Box::new(exchange))
            .network_fault_mask(NetworkFaultMask::none())
            .set_debug_seeds(vec![1])
            .set_iterations(1)
            .run()?;
        assert_eq!(report.successful_runs, 1, "{report}");
        Ok(())
    }
}

fn main() -> Result {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [engine, protocol, count] = &arguments[..] else {
        return Err("expected three arguments".into());
    };
    let exchange = Exchange { is_http: protocol == "http", round_trips: count.parse()? };
    match engine.as_str() {
        "rehearsal" => on_rehearsal(exchange),
        "turmoil" => on_turmoil(exchange),
        "moonpool" => moonpool::run(exchange),
        _ => Err("expected `rehearsal`, `turmoil` or `moonpool`".into()),
    }
}
