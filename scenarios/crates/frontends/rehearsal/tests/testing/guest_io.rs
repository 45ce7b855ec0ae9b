//! The sockets and files of guests. The real operating system is the oracle.

use std::io::{self, SeekFrom};

use rehearsal::ScenarioError;
use rehearsal::build::*;
use rehearsal::guest::{self, net, reached, task, time};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

use crate::guests::without_cluster;
use crate::holds::path_after;

/// Runs the same socket calls with either module, and lists their results.
macro_rules! socket_results {
    ($net:path) => {
        async {
            use $net as net;
            let listener = net::TcpListener::bind("127.0.0.1:0").await?;
            let address = listener.local_addr()?;
            let mut results = vec![kind(net::TcpListener::bind(address).await.map(|_| 0))];

            let mut client = net::TcpStream::connect(address).await?;
            let (server, _) = listener.accept().await?;
            client.write_all(b"request").await?;
            results.push(kind(server.peek(&mut [0; 3]).await));
            results.push(kind(
                server.local_addr().map(|own| usize::from(own.port() == address.port())),
            ));
            let (mut reader, mut writer) = server.into_split();
            client.shutdown().await?;
            results.push(kind(client.write(b"late").await));
            results.push(kind(reader.read_to_end(&mut Vec::new()).await));
            writer.write_all(b"reply").await?;
            drop(writer);
            results.push(kind(client.read_to_end(&mut Vec::new()).await));

            for unread in [0, 1] {
                let mut client = net::TcpStream::connect(address).await?;
                client.write_all(&b"ab"[..=unread]).await?;
                listener.accept().await?.0.read_u8().await?;
                results.push(kind(client.read(&mut [0]).await));
            }
            drop(listener);
            results.push(kind(net::TcpStream::connect(address).await.map(|_| 0)));
            io::Result::Ok(results)
        }
    };
}

fn kind<T>(result: io::Result<T>) -> Result<T, io::ErrorKind> {
    result.map_err(|error| error.kind())
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the simulation follows Linux")]
fn sockets_behave_like_real_ones() -> Result<(), Box<dyn std::error::Error>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let real = &*runtime.block_on(socket_results!(tokio::net))?.leak();
    let client = move || async move {
        assert_eq!(socket_results!(guest::net).await?, real);
        io::Result::Ok(())
    };
    without_cluster().guest_client("a", client).build()?.seeds(1..=5).assert_holds();
    Ok(())
}

/// Runs the same random file operations with either module, and lists their results.
macro_rules! file_results {
    ($fs:path, $directory:expr, $seed:expr) => {
        async {
            use $fs as fs;
            let directory: &std::path::Path = $directory;
            let mut numbers = Numbers($seed);
            let mut results = Vec::new();
            let mut add = |result: &dyn std::fmt::Debug| results.push(format!("{result:?}"));
            for _ in 0..15 {
                let names = ["a", "b", "d/c", "d/e/f"];
                let [path, other] = [(); 2].map(|()| directory.join(names[numbers.below(4)]));
                let subdirectory = directory.join(["d", "d/e"][numbers.below(2)]);
                match numbers.below(8) {
                    0..3 => add(&kind(fs::create_dir(subdirectory).await)),
                    3 => add(&kind(fs::remove_dir_all(subdirectory).await)),
                    4 if path != other => add(&kind(fs::copy(&path, &other).await)),
                    _ => {}
                }

                let [append, create, is_new] = [5, 7, 2].map(|chance| numbers.below(10) < chance);
                let mut options = fs::File::options();
                options.read(true).write(true).append(append).create(create).create_new(is_new);
                let file = kind(options.open(&path).await);
                add(&file.as_ref().err());
                let Ok(mut file) = file else { continue };

                add(&kind(fs::rename(&path, &other).await));
                for byte in 1..8 {
                    let size = 1 + numbers.below(19);
                    let mut bytes = vec![byte; size];
                    match numbers.below(4) {
                        0 => add(&file.write(&bytes).await?),
                        1 => add(&file.read(&mut bytes).await?),
                        2 => add(&kind(file.seek(SeekFrom::End(size as i64 - 15)).await)),
                        _ => file.set_len(size as u64).await?,
                    }
                    file.flush().await?;
                    add(&bytes);
                }
                let contents = kind(fs::read(&other).await);
                add(&contents);
                if contents.is_ok() {
                    assert!(fs::create_dir_all(&other).await.is_err(), "it is a file");
                }
            }
            io::Result::Ok(results)
        }
    };
}

/// Random numbers that are the same inside and outside a run.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % end
    }
}

#[test]
fn random_file_operations_behave_like_real_ones() -> Result<(), Box<dyn std::error::Error>> {
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    for seed in 1..=10 {
        let directory = tempfile::tempdir()?;
        let real = &*runtime.block_on(file_results!(tokio::fs, directory.path(), seed))?.leak();
        let builder = without_cluster().guest_client("a", move || async move {
            assert_eq!(file_results!(guest::fs, "/".as_ref(), seed).await?, real);
            io::Result::Ok(())
        });
        builder.build()?.assert_holds();
        builder
            .step(slow_disk("a", DiskOperations::All, millis(5)).at(START))
            .build()?
            .assert_holds();
    }
    Ok(())
}

#[test]
fn under_any_faults_a_stream_delivers_a_prefix_and_then_recovers() -> Result<(), ScenarioError> {
    async fn echo() -> io::Result<()> {
        let listener = net::TcpListener::bind("0.0.0.0:7").await?;
        loop {
            let (mut reader, mut writer) = listener.accept().await?.0.into_split();
            task::spawn(async move { tokio::io::copy(&mut reader, &mut writer).await });
        }
    }
    async fn exchange(sent: &[u8], received: &mut Vec<u8>) -> io::Result<usize> {
        let address = net::lookup_host("echo:7").await?.next().expect("a guest has an address");
        let mut stream = net::TcpStream::connect(address).await?;
        for chunk in sent.chunks(sent.len() / 4) {
            stream.write_all(chunk).await?;
            time::sleep(millis(200)).await;
        }
        stream.shutdown().await?;
        stream.read_to_end(received).await
    }
    async fn client() {
        let sent = Vec::from_iter((0..=250).cycle().take(3_000));
        let mut received = Vec::new();
        while guest::now() < secs(17) {
            received.clear();
            if !matches!(time::timeout(secs(2), exchange(&sent, &mut received)).await, Ok(Ok(_))) {
                reached("interrupted");
                time::sleep(millis(100)).await;
            }
            assert!(sent.starts_with(&received));
        }
        assert!(received == sent);
    }
    let builder = without_cluster().guest_server("echo", echo).guest_client("client", client);
    builder.expect(sometimes("interrupted")).build()?.chaos().seeds(1..=30).assert_holds();
    Ok(())
}

#[test]
fn a_server_of_the_cluster_closes_a_half_closed_connection() -> Result<(), ScenarioError> {
    async fn client() -> io::Result<()> {
        time::sleep(secs(5)).await;
        let mut stream = net::TcpStream::connect(guest::zookeeper_connect()).await?;
        stream.shutdown().await?;
        assert_eq!(stream.read(&mut [0]).await?, 0);
        assert_eq!(guest::now().as_secs(), 5);
        Ok(())
    }
    let builder = without_cluster().cluster(cluster().zookeepers(1));
    builder.guest_client("a", client).build()?.assert_holds();
    Ok(())
}

#[test]
#[ignore = "full suite"]
fn the_report_has_the_last_messages_before_a_failure() -> Result<(), Box<dyn std::error::Error>> {
    async fn server() -> io::Result<()> {
        let listener = net::TcpListener::bind("0.0.0.0:7000").await?;
        listener.accept().await?.0.read_to_end(&mut Vec::new()).await?;
        Err(io::Error::other("the client has left"))
    }
    async fn client() -> io::Result<()> {
        time::sleep(secs(1)).await;
        let mut stream = net::TcpStream::connect("server:7000").await?;
        stream.write_all(b"first\n").await?;
        for _ in 0..6_000 {
            stream.write_u8(b'x').await?;
            time::sleep(millis(1)).await;
        }
        stream.write_all(b"last\n").await
    }
    let scenario = without_cluster().guest_server("server", server).guest_client("client", client);
    let failure = format!("{:#}", scenario.build()?.holds().expect_err("the server fails"));
    let report = std::fs::read_to_string(path_after("Report:", &failure))?;
    assert!(report.contains(r#""text":"last""#) && report.contains(r#""kind":"bytes""#));
    assert!(!report.contains(r#""text":"first""#), "the number of messages is limited");
    Ok(())
}
