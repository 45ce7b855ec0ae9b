//! The same TCP ping-pong between two guests and between two turmoil hosts. `.ci/run ping-pong`
//! compares their instruction counts. Usage: `ping_pong rehearsal|turmoil ROUND_TRIPS`.

use std::error::Error;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

type Result = std::result::Result<(), Box<dyn Error>>;

const ROUND_TRIP_MAX: Duration = Duration::from_millis(10);

async fn pong(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> Result {
    while let Ok(number) = stream.read_u32().await {
        stream.write_u32(number).await?;
    }
    Ok(())
}

async fn ping(mut stream: impl AsyncRead + AsyncWrite + Unpin, round_trips: u32) -> Result {
    for number in 0..round_trips {
        stream.write_u32(number).await?;
        assert_eq!(stream.read_u32().await?, number);
    }
    Ok(())
}

fn on_rehearsal(round_trips: u32, duration: Duration) -> Result {
    use rehearsal::guest::net::{TcpListener, TcpStream};
    let builder = rehearsal::Scenario::builder("ping-pong")
        .duration(duration)
        .guest_server("server", || async {
            pong(TcpListener::bind("0.0.0.0:7").await?.accept().await?.0).await
        })
        .guest_client("client", move || async move {
            ping(TcpStream::connect("server:7").await?, round_trips).await
        });
    // `holds` would run the seed twice.
    assert_eq!(builder.build()?.run_unchecked()?[0].verdict, rehearsal::Verdict::Pass);
    Ok(())
}

fn on_turmoil(round_trips: u32, duration: Duration) -> Result {
    use turmoil::net::{TcpListener, TcpStream};
    let mut builder = turmoil::Builder::new();
    // Without latency, turmoil has no idle ticks, which is its best case.
    let mut sim = builder.simulation_duration(duration).max_message_latency(Duration::ZERO).build();
    sim.host("server", || async {
        pong(TcpListener::bind("0.0.0.0:7").await?.accept().await?.0).await
    });
    sim.client(
        "client",
        async move { ping(TcpStream::connect("server:7").await?, round_trips).await },
    );
    sim.run()
}

fn main() -> Result {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [engine, round_trips] = &arguments[..] else { return Err("expected two arguments".into()) };
    let round_trips = round_trips.parse()?;
    let duration = ROUND_TRIP_MAX * (round_trips + 1);
    match engine.as_str() {
        "rehearsal" => on_rehearsal(round_trips, duration),
        "turmoil" => on_turmoil(round_trips, duration),
        _ => Err("expected `rehearsal` or `turmoil`".into()),
    }
}
