//! Tests each kind of dependency against a small real server.

use std::io::{Read, Write};
use std::net::SocketAddr;

use tempfile::NamedTempFile;

use super::*;

const HTTP_OK: &str = "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n";

/// A server that logs each request as one line. The request `reset` empties the log.
struct Server {
    address: SocketAddr,
    log: NamedTempFile,
}

impl Server {
    fn start(respond: fn(&str) -> &'static str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("the socket is bound");
        let log = tempfile::Builder::new().append(true).tempfile().expect("a temporary file");
        let mut file = log.as_file().try_clone().expect("the file is open");
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut buffer = [0; 256];
                while let Ok(length @ 1..) = stream.read(&mut buffer) {
                    let request = buffer[..length].escape_ascii().to_string();
                    if request == "reset" {
                        file.set_len(0).expect("the file is writable");
                        break;
                    }
                    writeln!(file, "{request}").expect("the file is writable");
                    let _ = stream.write_all(respond(&request).as_bytes());
                }
            }
        });
        Self { address, log }
    }

    fn count(&self, text: &str) -> usize {
        std::fs::read_to_string(&self.log).expect("the file exists").matches(text).count()
    }

    /// The entry of `dependencies` that redirects `url` to this server.
    fn behind(&self, url: &str) -> [String; 1] {
        [format!("{url}={}", self.address)]
    }

    /// An application whose results are the requests that this server has received.
    fn client(&self, arguments: &str, url: &str) -> Application {
        let log = self.log.path().display();
        let socket = format!("/dev/tcp/127.0.0.1/{}", self.address.port());
        program(arguments)
            .input("orders")
            .dependencies(self.behind(url))
            .reset(&format!("/bin/bash -c 'exec 3<> {socket}; printf reset >&3; ! read <&3'"))
            .results([format!("grep -o '71[0-9]*' '{log}'")])
    }
}

#[test]
fn a_real_server_receives_a_call_whose_response_is_lost() {
    // Each of the two baseline runs makes the call once more.
    for (action, calls) in [(CallAction::Fail, 3), (CallAction::LoseResponse, 4)] {
        let server = Server::start(|_| HTTP_OK);
        let fault = fifth_call("payments: POST /charges/#", action);
        let application = payments("charges").dependencies(server.behind("http://payments"));
        let run = run(&scenario(application.call_fault(fault)));
        assert_eq!(problems(&run), "");
        assert!(!run.is_reproducible());
        assert_eq!(server.count("7100005"), calls);
    }
}

#[test]
#[ignore = "full suite"]
fn calls_in_an_unknown_protocol_are_injection_points() {
    let server = Server::start(|_| "OK\n");
    let client = |arguments| server.client(arguments, "tcp://cache:6379");
    assert_reports(&search(client("caches careless")).run, Verdict::Fail, "`cache: ");
    let correct = client("caches").call_fault(fifth_call("cache: SET", CallAction::LoseResponse));
    assert_reports(&run(&scenario(correct)), Verdict::Pass, "1 record produced duplicate");
}

#[test]
#[ignore = "full suite"]
fn a_postgresql_function_call_gets_a_deadlock() {
    let server = Server::start(|request| {
        if request.contains("40P01") { "E\0\0\0\x0cC40P01\0\0Z\0\0\0\x05I" } else { "Z\0\0\0\x05I" }
    });
    let client = |arguments| server.client(arguments, "postgres://db");
    let fault = "deadlock error for `postgres: SELECT`";
    assert_reports(&search(client("books careless")).run, Verdict::Fail, fault);
    let correct = client("books").call_fault(fifth_call("postgres: SELECT", CallAction::Deadlock));
    assert_reports(&run(&scenario(correct)), Verdict::Pass, fault);
}

#[test]
fn the_input_refers_to_a_schema_in_the_declared_registry() {
    let server = Server::start(|_| HTTP_OK);
    let schema = NamedTempFile::with_suffix(".json").expect("a temporary file");
    std::fs::write(&schema, "{}").expect("the file is writable");
    let application = toy("fetches-schemas")
        .dependencies(server.behind("registry://registry"))
        .samples(["{id}"])
        .schema(&schema.path().to_string_lossy())
        .schema_id(42);
    assert_reports(&run(&scenario(application)), Verdict::Pass, "invoices (for 21 inputs)");
    assert_eq!(server.count("GET /schemas/ids/42 "), 3 * 21);
}

#[test]
fn a_secret_in_a_path_is_not_part_of_the_call_name() {
    let application = payments("charges").samples(["hook"]).env(["HOOK_TOKEN=opensesame"]);
    let run = run(&scenario(application));
    assert_reports(&run, Verdict::Pass, "payments: POST /******/#");
    assert!(!format!("{:?}", run.application).contains("opensesame"));
}

#[test]
fn rows_that_survive_a_reset_are_not_results() {
    let application = ledger("appends").results(["seq 7100001 7100021"]).reset("true");
    assert_reports(&run(&scenario(application)), Verdict::Inconclusive, "`reset` removes all");
}
