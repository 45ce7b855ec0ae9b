//! A saved scenario has no secrets in the places that only the Apache engine accepts.

const SCENARIO: &str = r#"
name     = "secrets"
duration = "30s"

[cluster]
zookeeper = 1
brokers   = 1
topics    = [{ name = "orders", replication-factor = 1, config = { "plug.in.api.secret" = "hunter-10" } }]
zookeeper-config = { "ssl.keyStore.password" = "hunter-15" }

[[clients]]
id = "shop"

[clients.java]
main          = "a.Shop"
args          = ["--password", "hunter-1", "--token=hunter-2", "--db", "pg://me:hunter-3@db"]
properties    = { "javax.net.ssl.keyStorePassword" = "hunter-4" }
expect-output = "logged in with hunter-1"

[clients.java.files]
"client.properties" = "acks=all\nsasl.jaas.config=a required \\\n  password=\"hunter-5\";"
"jaas.conf"         = 'Server { a required user_ann="hunter-6"; };'
"shop.yaml"         = "db:\n  password: hunter-7\n"

[timeline]
steps = [
  { at = "10s", do = "run-tool", tool = "kafka-configs", args = ["--add-config", "SCRAM-SHA-256=[password=hunter-8]"] },
  { at = "11s", do = "run-tool", tool = "zkCli", args = ["addauth", "digest", "me:hunter-9"] },
  { at = "12s", do = "alter-config", topic = "orders", config = { "plug.in.api.secret" = "hunter-11" } },
  { at = "13s", do = "create-topic", topic = "more", replication-factor = 1, config = { "plug.in.api.url" = "pg://me:hunter-12@db" } },
  { at = "14s", do = "restart", nodes = "zk-1", zookeeper-config = { "plug.in.api.secret" = "hunter-13" } },
  { at = "15s", do = "restart", nodes = "kafka-1", kafka-config = { "plug.in.api.secret" = "hunter-14" } },
]
"#;

#[test]
fn programs_tools_and_plug_ins_are_saved_without_their_secrets() {
    let saved = scenario::parse(SCENARIO, "secrets.toml").expect("it is valid").to_toml();
    assert!(!saved.contains("hunter") && saved.contains("acks=all"), "{saved}");
    assert!(saved.contains(r#""--password", "{env:REHEARSAL_SECRET_1}""#), "{saved}");
    assert!(saved.contains("=[password={env:REHEARSAL_SECRET_9}]"), "{saved}");

    let reloaded = scenario::parse(&saved, "saved.toml").expect("it is valid");
    let (_, program) = reloaded.java_clients().next().expect("there is a program");
    assert_eq!(program.unset_variable().as_deref(), Some("REHEARSAL_SECRET_1"));
    assert!(saved.ends_with(&reloaded.to_toml()), "saving again changes only the comment");
}
