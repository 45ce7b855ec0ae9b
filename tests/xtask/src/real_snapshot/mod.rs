//! Tests `rehearsal snapshot` and `what-if` against real Apache Kafka with racks, SASL_SSL and
//! client certificates. Requires a JDK and Maven, and takes about two minutes.
//!
//! ```text
//! cargo xtask real-snapshot [KAFKA-VERSION]
//! ```

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use apache::{Distribution, EventKind, LaunchOptions, RealCluster, Sandbox, SecureListener};
use cluster::Cluster;
use import::{Source, import_sources};
use report::finding_code::FindingCode;

const TOPICS: &[&str] = &["org.apache.kafka.tools.TopicCommand", "kafka.admin.TopicCommand"];
const CONFIGS: &[&str] = &["org.apache.kafka.tools.ConfigCommand", "kafka.admin.ConfigCommand"];
const GROUPS: &[&str] = &["org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"];
const REASSIGN: &[&str] = &["org.apache.kafka.tools.reassign.ReassignPartitionsCommand"];
const PASSWORD: &str = "correct-horse";
const CLUSTER: &str = r#"
[cluster]
controllers  = 1
brokers      = 4
racks        = 3
kafka-config = { "offsets.topic.num.partitions" = 4, "min.insync.replicas" = 2 }
"#;

struct Test {
    rehearsal: PathBuf,
    kafka: RealCluster,
    directory: PathBuf,
    tools_run: usize,
}

pub fn main(rehearsal: PathBuf, version: &str) {
    let mut test = Test::start(rehearsal, version);
    test.create_topics();

    println!(
        "checking that a snapshot with a broker down matches Kafka's tools, for every SASL \
         mechanism"
    );
    test.kill("kafka-4", 4);
    let credentials = [("PLAIN", "jks"), ("SCRAM-SHA-256", "p12"), ("SCRAM-SHA-512", "pem")];
    for (mechanism, format) in credentials {
        let taken = test.snapshot(mechanism, format, PASSWORD);
        assert!(taken.status.success(), "{mechanism}: {}", text(&taken.stderr));
        test.compare_with_tools();
    }
    let rejected = test.snapshot("SCRAM-SHA-512", "jks", "wrong-horse");
    let error = text(&rejected.stderr);
    assert!(error.contains("cannot authenticate") && !error.contains("horse"), "{error}");

    println!("checking that exactly the partitions predicted by what-if reject writes");
    let predicted = test.predicted_partitions("kafka-1");
    test.kill("kafka-1", 1);
    let address = test.kafka.client_address("kafka-2");
    let output = test.tool(&["WriteEach"], &format!("{address} orders metrics logs"));
    let rejecting = output.lines().filter_map(|line| line.strip_prefix("refuses "));
    assert_eq!(rejecting.map(str::to_owned).collect::<BTreeSet<_>>(), predicted);
    assert!(
        (1..16).contains(&predicted.len()),
        "only some partitions should reject writes: {predicted:?}"
    );

    println!("checking that Kafka accepts the proposed reassignment and that the gate then passes");
    test.fix();
    println!("all checks passed");
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn import(name: &str, text: String) -> Cluster {
    let source = Source { name: name.to_owned(), text: text.clone() };
    import_sources(&[source]).unwrap_or_else(|errors| panic!("{}:\n{text}", errors[0]))
}

/// Generates broker and client keys in JKS and PKCS12 format, and certificates in JKS, PKCS12 and
/// PEM format.
fn make_keys(directory: &Path) {
    let keytool = |arguments: &str| {
        let mut command = Command::new("keytool");
        command.current_dir(directory).args(arguments.split(' ')).args(["-storepass", PASSWORD]);
        let output = command.output().expect("the JDK has keytool");
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    };
    for (name, format) in [("broker", "PKCS12"), ("jks", "JKS"), ("p12", "PKCS12")] {
        let store = format!("-alias {name} -keystore key.{name} -storetype {format}");
        let subject = "-dname CN=localhost -ext san=dns:localhost";
        keytool(&format!("-genkeypair -keyalg RSA {subject} -keypass {PASSWORD} {store}"));
        keytool(&format!("-exportcert -rfc -file {name}.pem {store}"));
    }
    for (name, store, format) in [
        ("jks", "trust.broker", "PKCS12"),
        ("p12", "trust.broker", "PKCS12"),
        ("broker", "trust.jks", "JKS"),
        ("broker", "trust.p12", "PKCS12"),
    ] {
        let store = format!("-alias {name} -keystore {store} -storetype {format}");
        keytool(&format!("-importcert -noprompt -file {name}.pem {store}"));
    }
    fs::copy(directory.join("broker.pem"), directory.join("trust.pem"))
        .expect("the certificate was exported");
    fs::copy(directory.join("key.p12"), directory.join("key.pem")).expect("the key was generated");
}

impl Test {
    fn start(rehearsal: PathBuf, version: &str) -> Self {
        let sandbox = Sandbox::new().expect("a temporary directory can be created");
        let directory = sandbox.dir().join("client");
        fs::create_dir(&directory).expect("the sandbox is writable");
        make_keys(&directory);
        let version = version.parse().expect("a version is written as 4.4.0");
        let mut kafka =
            Distribution::get(version, &sandbox, &|| {}).expect("Kafka is available from Maven");
        kafka
            .add_class("WriteEach", include_str!("WriteEach.java"), &sandbox)
            .expect("WriteEach.java compiles");
        let module = |name: &str, options: &str| {
            format!("org.apache.kafka.common.security.{name} required {options};")
        };
        let scram = module("scram.ScramLoginModule", "");
        let settings = [
            ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512".to_owned()),
            (
                "plain.sasl.jaas.config",
                module("plain.PlainLoginModule", &format!("user_ann=\"{PASSWORD}\"")),
            ),
            ("scram-sha-256.sasl.jaas.config", scram.clone()),
            ("scram-sha-512.sasl.jaas.config", scram),
            ("ssl.client.auth", "required".to_owned()),
            ("ssl.keystore.location", directory.join("key.broker").display().to_string()),
            ("ssl.keystore.password", PASSWORD.to_owned()),
            ("ssl.truststore.location", directory.join("trust.broker").display().to_string()),
            ("ssl.truststore.password", PASSWORD.to_owned()),
        ];
        let settings = settings.map(|(key, value)| (key.to_owned(), value)).into();
        let secure_listener = Some(SecureListener { protocol: "SASL_SSL".to_owned(), settings });
        let options = LaunchOptions { secure_listener, ..LaunchOptions::default() };
        let section = scenario::read_cluster(CLUSTER, "").expect("the cluster definition is valid");
        let cluster = section.build_cluster(None).expect("no cluster files are needed");
        let kafka = RealCluster::start(&cluster, kafka, sandbox, &options).expect("Kafka starts");
        Self { rehearsal, kafka, directory, tools_run: 0 }
    }

    /// Runs a Java main class and returns its output. Panics if the tool fails.
    fn tool(&mut self, classes: &[&str], arguments: &str) -> String {
        let words: Vec<String> = arguments.split(' ').map(str::to_owned).collect();
        self.tools_run += 1;
        let name = format!("tool-{}", self.tools_run);
        self.kafka.run_tool(&name, classes, &words);
        match self.kafka.await_event(&name, |kind| matches!(kind, EventKind::ToolFinished { .. })) {
            Ok(EventKind::ToolFinished { code: 0, output }) => output,
            other => panic!("{arguments}: {other:?}"),
        }
    }

    fn admin(&mut self, classes: &[&str], arguments: &str) -> String {
        let address = self.kafka.client_address("kafka-2");
        self.tool(classes, &format!("--bootstrap-server {address} {arguments}"))
    }

    fn create_topics(&mut self) {
        for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
            self.admin(
                CONFIGS,
                &format!("--alter --user ann --add-config {mechanism}=[password={PASSWORD}]"),
            );
        }
        self.admin(TOPICS, "--create --topic orders --partitions 8 --replication-factor 3");
        self.admin(TOPICS, "--create --topic metrics --partitions 4 --replication-factor 2");
        self.admin(TOPICS, "--create --topic logs --partitions 4 --config min.insync.replicas=1");
        self.admin(
            GROUPS,
            "--group billing --topic orders --reset-offsets --to-earliest --execute",
        );
    }

    /// Polls `kafka-topics --describe` until its output satisfies `is_settled`.
    fn await_partitions(&mut self, is_settled: impl Fn(&Cluster) -> bool) {
        let deadline = Instant::now() + Duration::from_secs(120);
        while !is_settled(&import("topics.txt", self.admin(TOPICS, "--describe"))) {
            assert!(Instant::now() < deadline, "{}", self.admin(TOPICS, "--describe"));
            self.kafka.next_event(Duration::from_secs(1));
        }
    }

    /// Kills a broker and waits until it has left the ISR of every partition that has a leader.
    fn kill(&mut self, name: &str, id: i32) {
        self.kafka.kill(name);
        self.await_partitions(|cluster| {
            cluster.topics.iter().all(|topic| {
                let states = cluster.state.partitions.get(topic.name.as_str());
                let mut own =
                    topic.assignment.iter().filter(|(_, replicas)| replicas.contains(&id));
                own.all(|(number, _)| {
                    let state = states.and_then(|states| states.get(number));
                    state.is_some_and(|state| state.leader.is_none() || !state.isr.contains(&id))
                })
            })
        });
    }

    fn rehearsal(&self, arguments: &[&str]) -> Output {
        Command::new(&self.rehearsal)
            .current_dir(&self.directory)
            .args(arguments)
            .output()
            .expect("the binary was built")
    }

    fn snapshot(&self, mechanism: &str, format: &str, password: &str) -> Output {
        let settings = format!(
            "security.protocol=SASL_SSL\nsasl.mechanism={mechanism}\n\
             sasl.jaas.config=AnyLoginModule required username=\"ann\" password=\"{password}\";\n\
             ssl.truststore.location=trust.{format}\nssl.truststore.password={PASSWORD}\n\
             ssl.keystore.location=key.{format}\nssl.keystore.password={PASSWORD}\n"
        );
        fs::write(self.directory.join("client.properties"), settings)
            .expect("the file is writable");
        let address = self.kafka.secure_address("kafka-2");
        let options = ["--command-config", "client.properties", "--save", "cluster.yaml"];
        self.rehearsal(&[&["snapshot", "--bootstrap-server", &address][..], &options].concat())
    }

    fn compare_with_tools(&mut self) {
        let file = fs::read_to_string(self.directory.join("cluster.yaml"))
            .expect("the snapshot was saved");
        assert!(!file.contains(PASSWORD), "{file}");
        let ours = import("cluster.yaml", file);
        let brokers = self.admin(CONFIGS, "--describe --all --entity-type brokers");
        let quorum =
            self.admin(&["org.apache.kafka.tools.MetadataQuorumCommand"], "describe --status");
        let theirs =
            import("tools.txt", [self.admin(TOPICS, "--describe"), brokers, quorum].join("\n"));
        let topics = |cluster: &Cluster| -> BTreeSet<String> {
            let topics = cluster.topics.iter();
            topics
                .map(|topic| {
                    format!(
                        "{} {:?} {}",
                        topic.name,
                        topic.assignment,
                        cluster.min_insync_replicas(topic)
                    )
                })
                .collect()
        };
        assert_eq!(topics(&ours), topics(&theirs));
        assert_eq!(ours.state.partitions, theirs.state.partitions);
        assert_eq!(ours.nodes_by_zone(), theirs.nodes_by_zone());
        assert_eq!(ours.voters(), theirs.voters());
        assert_eq!(ours.nodes_by_zone().len(), 3);
        assert!(ours.state.down.iter().eq(["kafka-4"]));
        assert_eq!(ours.state.groups, ["billing"]);
    }

    /// The partitions that will reject writes if `broker` fails, as `what-if` predicts from the
    /// snapshot.
    fn predicted_partitions(&self, broker: &str) -> BTreeSet<String> {
        let topics = "--only-topics=orders,metrics,logs";
        let output =
            self.rehearsal(&["what-if", "cluster.yaml", "--lose", broker, topics, "--json"]);
        let analysis: serde_json::Value =
            serde_json::from_slice(&output.stdout).expect("the output is JSON");
        let mut predicted = BTreeSet::new();
        for impact in analysis["columns"][1]["losses"][0]["impacts"].as_array().expect("a list") {
            let topic = impact["subject"].as_str().expect("a name");
            let partitions = impact["reject_writes"].as_array().expect("a list");
            predicted.extend(partitions.iter().map(|number| format!("{topic}-{number}")));
        }
        predicted
    }

    fn fix(&mut self) {
        for broker in ["kafka-1", "kafka-4"] {
            self.kafka.start_server(broker).expect("the node restarts");
        }
        let is_healthy = |cluster: &Cluster| {
            cluster.findings.iter().all(|finding| finding.rule != FindingCode::DegradedCluster)
        };
        self.await_partitions(is_healthy);
        let gate = ["what-if", "cluster.yaml", "--must-survive=any broker"];
        assert!(self.snapshot("PLAIN", "jks", PASSWORD).status.success());
        assert_eq!(self.rehearsal(&gate).status.code(), Some(1));
        assert!(self.rehearsal(&["what-if", "cluster.yaml", "--fix", "."]).status.success());
        let file = self.directory.join("reassignment.json");
        self.admin(REASSIGN, &format!("--execute --reassignment-json-file {}", file.display()));
        self.await_partitions(|cluster| {
            is_healthy(cluster) && cluster.topics.iter().all(|topic| topic.replication_factor > 1)
        });
        assert!(self.snapshot("PLAIN", "jks", PASSWORD).status.success());
        let passed = self.rehearsal(&gate);
        assert!(passed.status.success(), "{}", text(&passed.stdout));
    }
}
