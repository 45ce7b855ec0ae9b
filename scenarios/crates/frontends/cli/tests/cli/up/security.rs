//! TLS and SASL in `rehearsal up`. The client is `rehearsal snapshot`, which uses an independent
//! SASL library. The expected errors match Kafka 4.4.0.

use std::path::Path;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafka_wire::messages as m;
use kafka_wire::{Response, encode_request, error};

use super::{Up, connect, exchange, send_request, try_send_request};
use crate::{Finished, assert_has, rehearsal};

/// Takes a snapshot of the cluster with these Java client properties.
fn snapshot(up: &Up, properties: &str) -> Finished {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("client.properties");
    std::fs::write(&file, properties).expect("the file was written");
    let file = file.display().to_string();
    rehearsal(&["snapshot", "--bootstrap-server", up.broker(), "--command-config", &file])
}

fn java_properties(up: &Up) -> String {
    std::fs::read_to_string(up.printed("java")).expect("the file was written")
}

fn handshake(mechanism: &'static str) -> m::SaslHandshakeRequest {
    m::SaslHandshakeRequest::default().with_mechanism(mechanism.into())
}

#[test]
fn clients_authenticate_over_tls_with_each_mechanism() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let options = r#"--controllers 1 --topic orders --tls --user ann:se"cr\et --user bob:other"#;
    let up = Up::start(options, directory.path());
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let properties = java_properties(&up).replace("=PLAIN", &format!("={mechanism}"));
        let output = snapshot(&up, &properties);
        assert_eq!(output.code, Some(0), "{mechanism}: {}", output.err);
        for name in ["bob", "nobody"] {
            let output = snapshot(&up, &properties.replace("\"ann\"", &format!("\"{name}\"")));
            assert_has(&output.err, &["Authentication", "failed"]);
        }
    }
    assert_has(&snapshot(&up, "").err, &["no response"]);
    assert_has(&up.log(), &["a wrong password", "an unknown user", "after a TLS error"]);
}

#[test]
fn the_ca_certificate_stays_valid_after_a_restart() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let options = "--controllers 1 --brokers 1 --tls";
    let earlier = std::fs::read(Up::start(options, directory.path()).printed("ca"));
    let up = Up::start(options, directory.path());
    std::fs::write(up.printed("ca"), earlier.expect("the file was written"))
        .expect("the file was written");
    let output = snapshot(&up, &java_properties(&up));
    assert_eq!(output.code, Some(0), "{}", output.err);
}

#[test]
fn only_api_versions_is_served_before_authentication() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--zookeepers 1 --brokers 1 --user ann:secret", directory.path());
    assert!(try_send_request(up.broker(), m::ApiVersionsRequest::default(), 0).is_some());
    assert_eq!(try_send_request(up.broker(), m::MetadataRequest::default(), 1), None);
    assert_eq!(try_send_request(up.broker(), m::SaslAuthenticateRequest::default(), 1), None);
    let rejected = send_request(up.broker(), handshake("GSSAPI"), 1);
    let code = error::UNSUPPORTED_SASL_MECHANISM;
    assert!(matches!(rejected, Response::SaslHandshake(body) if body.error_code == code));
    // After a v0 handshake, SASL tokens are sent without a Kafka request header.
    let metadata = encode_request(&m::MetadataRequest::default().into(), 1, 2, "test");
    for (password, is_right) in [("secret", true), ("public", false)] {
        let stream = &mut connect(up.broker());
        exchange(stream, &encode_request(&handshake("PLAIN").into(), 0, 1, "test"));
        let token = format!("\0\0\0\x0b\0ann\0{password}");
        assert_eq!(exchange(stream, token.as_bytes()).is_some(), is_right);
        assert_eq!(exchange(stream, &metadata).is_some(), is_right);
    }
}

#[test]
fn a_sasl_handshake_fails_on_a_plaintext_listener() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let up = Up::start("--controllers 1 --brokers 1", directory.path());
    let expected = m::SaslHandshakeResponse::default().with_error_code(error::ILLEGAL_SASL_STATE);
    assert_eq!(send_request(up.broker(), handshake("PLAIN"), 1), expected.into());
}

#[test]
fn users_and_mechanisms_are_read_from_kafka_configs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let settings = [
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        r#"listener.name.a.plain.sasl.jaas.config=PlainLoginModule required user_ann="a secret";"#,
    ];
    let up = Up::start_with_settings("--controllers 1 --brokers 1", &settings, directory.path());
    let properties = java_properties(&up);
    let output = snapshot(&up, &properties);
    assert_eq!(output.code, Some(0), "{}", output.err);
    assert_has(&snapshot(&up, &properties.replace("a secret", "another")).err, &["failed"]);
    let with_plain = properties.replace("SCRAM-SHA-512", "PLAIN");
    assert_has(&snapshot(&up, &with_plain).err, &["does not offer PLAIN"]);
}

/// Writes a key and its self-signed certificate as PEM, and returns the path.
fn write_store(directory: &Path, name: &str) -> String {
    let generated =
        rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let pem = |label: &str, der: &[u8]| {
        format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
    };
    let key = pem("PRIVATE KEY", generated.signing_key.serialized_der());
    let path = directory.join(name);
    std::fs::write(&path, key + &pem("CERTIFICATE", generated.cert.der()))
        .expect("the file was written");
    path.display().to_string()
}

#[test]
fn brokers_use_a_keystore_and_verify_client_certificates() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let [broker, client, untrusted] =
        ["broker", "client", "stranger"].map(|name| write_store(directory.path(), name));
    for (client_auth, needs_certificate) in [("required", true), ("requested", false)] {
        let options = format!(
            "--controllers 1 --brokers 1 --set ssl.keystore.location={broker} \
             --set ssl.truststore.location={client} --set ssl.client.auth={client_auth}"
        );
        let up = Up::start(&options, directory.path());
        let is_accepted = |line: &str| {
            let properties =
                format!("security.protocol=SSL\nssl.truststore.location={broker}\n{line}");
            snapshot(&up, &properties).code == Some(0)
        };
        assert!(is_accepted(&format!("ssl.keystore.location={client}")));
        assert!(!is_accepted(&format!("ssl.keystore.location={untrusted}")));
        assert_eq!(is_accepted(""), !needs_certificate);
    }
}

#[test]
fn a_java_key_store_is_read_or_the_missing_feature_is_named() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let path = directory.path().join("truncated.jks");
    std::fs::write(&path, [0xfe, 0xed, 0xfe, 0xed]).expect("the file was written");
    let output = rehearsal(&["up", "--set", &format!("ssl.keystore.location={}", path.display())]);
    let hint =
        if cfg!(feature = "java-key-stores") { "ssl.keystore.password" } else { "--all-features" };
    assert_has(&output.err, &["cannot open", hint]);
}

#[test]
fn unsupported_or_ineffective_security_configs_are_rejected() {
    for (options, message) in [
        ("--set sasl.enabled.mechanisms=PLAIN", "SASL is configured without users"),
        (
            "--user a:b --set sasl.enabled.mechanisms=GSSAPI",
            "not support the SASL mechanism `GSSAPI`",
        ),
        ("--tls --set ssl.cipher.suites=x", "does not support `ssl.cipher.suites`"),
        ("--set ssl.keystore.password=x", "TLS is configured without a key"),
        ("--set ssl.keystore.location=missing", "cannot read `missing`"),
        ("--tls --set ssl.client.auth=required", "requires a truststore"),
        ("--tls --user a:b --set ssl.client.auth=required", "Kafka ignores `ssl.client.auth`"),
        (
            "--set ssl.key.password=a --set listener.name.b.ssl.key.password=b",
            "has conflicting values",
        ),
    ] {
        let words: Vec<_> = ["up"].into_iter().chain(options.split(' ')).collect();
        assert_has(&rehearsal(&words).err, &[message]);
    }
}
