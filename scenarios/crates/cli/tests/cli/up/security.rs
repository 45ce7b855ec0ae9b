//! TLS and logins of `rehearsal up`. The client is `rehearsal snapshot`, whose SASL is that of
//! another library. The errors are those of Kafka 4.4.0.

use std::path::Path;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafka_wire::messages as m;
use kafka_wire::{Response, encode_request, error};

use super::{Up, ask, connect, exchange, try_ask};
use crate::{Finished, assert_has, rehearsal};

/// Reads the cluster with these properties of a Java client.
fn snapshot(up: &Up, properties: &str) -> Finished {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("client.properties");
    std::fs::write(&file, properties).expect("it is written");
    let file = file.display().to_string();
    rehearsal(&["snapshot", "--bootstrap-server", up.broker(), "--command-config", &file])
}

fn java_properties(up: &Up) -> String {
    std::fs::read_to_string(up.printed("java")).expect("it was written")
}

fn handshake(mechanism: &'static str) -> m::SaslHandshakeRequest {
    m::SaslHandshakeRequest::default().with_mechanism(mechanism.into())
}

#[test]
fn clients_log_in_over_tls_with_each_mechanism() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = r#"--controllers 1 --topic orders --tls --user ann:se"cr\et --user bob:other"#;
    let up = Up::start(options, folder.path());
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let properties = java_properties(&up).replace("=PLAIN", &format!("={mechanism}"));
        let output = snapshot(&up, &properties);
        assert_eq!(output.code, Some(0), "{mechanism}: {}", output.err);
        for name in ["bob", "nobody"] {
            let output = snapshot(&up, &properties.replace("\"ann\"", &format!("\"{name}\"")));
            assert_has(&output.err, &["Authentication", "failed"]);
        }
    }
    assert_has(&snapshot(&up, "").err, &["no answer"]);
    assert_has(&up.log(), &["a wrong password", "an unknown user", "TLS has failed"]);
}

#[test]
fn the_certificate_of_an_earlier_start_is_still_good() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = "--controllers 1 --brokers 1 --tls";
    let earlier = std::fs::read(Up::start(options, folder.path()).printed("ca"));
    let up = Up::start(options, folder.path());
    std::fs::write(up.printed("ca"), earlier.expect("it was written")).expect("it is written");
    let output = snapshot(&up, &java_properties(&up));
    assert_eq!(output.code, Some(0), "{}", output.err);
}

#[test]
fn nothing_but_versions_is_answered_before_a_login() {
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start("--zookeepers 1 --brokers 1 --user ann:secret", folder.path());
    assert!(try_ask(up.broker(), m::ApiVersionsRequest::default(), 0).is_some());
    assert_eq!(try_ask(up.broker(), m::MetadataRequest::default(), 1), None);
    assert_eq!(try_ask(up.broker(), m::SaslAuthenticateRequest::default(), 1), None);
    let refused = ask(up.broker(), handshake("GSSAPI"), 1);
    let code = error::UNSUPPORTED_SASL_MECHANISM;
    assert!(matches!(refused, Response::SaslHandshake(it) if it.error_code == code));
    // After a handshake in version 0, tokens have no header.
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
fn a_login_is_an_error_where_none_is_needed() {
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start("--controllers 1 --brokers 1", folder.path());
    let expected = m::SaslHandshakeResponse::default().with_error_code(error::ILLEGAL_SASL_STATE);
    assert_eq!(ask(up.broker(), handshake("PLAIN"), 1), expected.into());
}

#[test]
fn users_and_mechanisms_come_from_the_settings_of_kafka() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = [
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        r#"listener.name.a.plain.sasl.jaas.config=PlainLoginModule required user_ann="a secret";"#,
    ];
    let up = Up::start_with_settings("--controllers 1 --brokers 1", &settings, folder.path());
    let properties = java_properties(&up);
    let output = snapshot(&up, &properties);
    assert_eq!(output.code, Some(0), "{}", output.err);
    assert_has(&snapshot(&up, &properties.replace("a secret", "another")).err, &["failed"]);
    let with_plain = properties.replace("SCRAM-SHA-512", "PLAIN");
    assert_has(&snapshot(&up, &with_plain).err, &["does not offer PLAIN"]);
}

/// Writes a key and its self-signed certificate as PEM, and returns the path.
fn write_store(folder: &Path, name: &str) -> String {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let pem = |label: &str, der: &[u8]| {
        format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
    };
    let key = pem("PRIVATE KEY", made.signing_key.serialized_der());
    let path = folder.join(name);
    std::fs::write(&path, key + &pem("CERTIFICATE", made.cert.der())).expect("it is written");
    path.display().to_string()
}

#[test]
fn brokers_use_a_keystore_and_check_the_certificates_of_clients() {
    let folder = tempfile::tempdir().expect("a folder");
    let [broker, client, stranger] =
        ["broker", "client", "stranger"].map(|name| write_store(folder.path(), name));
    for (client_auth, needs_certificate) in [("required", true), ("requested", false)] {
        let options = format!(
            "--controllers 1 --brokers 1 --set ssl.keystore.location={broker} \
             --set ssl.truststore.location={client} --set ssl.client.auth={client_auth}"
        );
        let up = Up::start(&options, folder.path());
        let is_accepted = |line: &str| {
            let properties =
                format!("security.protocol=SSL\nssl.truststore.location={broker}\n{line}");
            snapshot(&up, &properties).code == Some(0)
        };
        assert!(is_accepted(&format!("ssl.keystore.location={client}")));
        assert!(!is_accepted(&format!("ssl.keystore.location={stranger}")));
        assert_eq!(is_accepted(""), !needs_certificate);
    }
}

#[test]
fn a_java_key_store_is_read_or_the_missing_feature_is_named() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("truncated.jks");
    std::fs::write(&path, [0xfe, 0xed, 0xfe, 0xed]).expect("it is written");
    let output = rehearsal(&["up", "--set", &format!("ssl.keystore.location={}", path.display())]);
    let hint =
        if cfg!(feature = "java-key-stores") { "ssl.keystore.password" } else { "--all-features" };
    assert_has(&output.err, &["cannot open", hint]);
}

#[test]
fn security_that_would_not_hold_is_refused() {
    for (options, message) in [
        ("--set sasl.enabled.mechanisms=PLAIN", "SASL has no users"),
        ("--user a:b --set sasl.enabled.mechanisms=GSSAPI", "not have the mechanism `GSSAPI`"),
        ("--tls --set ssl.cipher.suites=x", "does not have `ssl.cipher.suites`"),
        ("--set ssl.keystore.password=x", "TLS has no key"),
        ("--set ssl.keystore.location=missing", "cannot read `missing`"),
        ("--tls --set ssl.client.auth=required", "no client is trusted"),
        ("--tls --user a:b --set ssl.client.auth=required", "Kafka ignores `ssl.client.auth`"),
        ("--set ssl.key.password=a --set listener.name.b.ssl.key.password=b", "has two values"),
    ] {
        let words: Vec<_> = ["up"].into_iter().chain(options.split(' ')).collect();
        assert_has(&rehearsal(&words).err, &[message]);
    }
}
