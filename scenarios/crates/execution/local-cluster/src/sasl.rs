//! Server-side SASL authentication for `up`: PLAIN (RFC 4616) and SCRAM (RFC 5802).
//!
//! Where Kafka's `PlainSaslServer` and `ScramSaslServer` deviate from the RFCs, this module follows
//! Kafka: passwords are not normalised, and some releases tolerate an incorrect nonce.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use broker::sasl::{SaslError, SaslProvider, SaslServer};
use kafka_wire::release::KafkaRelease;
use ring::{digest, hmac, pbkdf2};

pub const MECHANISMS: [&str; 3] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];

/// The default SCRAM iteration count of `kafka-configs`.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("4096 is not zero");

const OTHER_AUTHORIZATION_ID: &str =
    "Authentication failed: Client requested an authorization id that is different from username";

#[derive(Clone, Debug)]
pub struct Users {
    by_name: Arc<BTreeMap<String, User>>,
    mechanisms: Vec<&'static str>,
    requires_exact_nonce: bool,
}

#[derive(Debug)]
struct User {
    password: String,
    /// Indexed by [`ScramMechanism`]. Key derivation is slow, so it is deferred until the first
    /// authentication.
    scram_credentials: [OnceLock<ScramCredential>; 2],
}

impl Users {
    /// Creates the user store from pairs of name and password.
    pub fn new(
        users: &[(String, String)],
        mechanisms: &[&'static str],
        release: &KafkaRelease,
    ) -> Self {
        let mut by_name = BTreeMap::new();
        for (name, password) in users {
            let user = User { password: password.clone(), scram_credentials: Default::default() };
            by_name.insert(name.clone(), user);
        }
        Self {
            by_name: Arc::new(by_name),
            mechanisms: mechanisms.to_vec(),
            requires_exact_nonce: release.broker.requires_exact_scram_nonce,
        }
    }
}

impl SaslProvider for Users {
    fn mechanisms(&self) -> &[&'static str] {
        &self.mechanisms
    }

    fn create_server(&self, mechanism: &str) -> Option<Box<dyn SaslServer>> {
        if !self.mechanisms.contains(&mechanism) {
            return None;
        }
        let users = self.clone();
        let mechanism = match mechanism {
            "PLAIN" => return Some(Box::new(PlainServer { users, is_complete: false })),
            "SCRAM-SHA-256" => ScramMechanism::Sha256,
            "SCRAM-SHA-512" => ScramMechanism::Sha512,
            _ => return None,
        };
        Some(Box::new(ScramServer { users, mechanism, challenge: None, is_complete: false }))
    }
}

/// Compares digests, so that the timing reveals nothing about the secret.
fn is_same_secret(first: &[u8], second: &[u8]) -> bool {
    digest::digest(&digest::SHA256, first).as_ref()
        == digest::digest(&digest::SHA256, second).as_ref()
}

fn random_bytes() -> [u8; 18] {
    let mut bytes = [0; 18];
    getrandom::fill(&mut bytes).expect("the OS random number generator is available");
    bytes
}

#[derive(Debug)]
struct PlainServer {
    users: Users,
    is_complete: bool,
}

impl SaslServer for PlainServer {
    fn evaluate_response(&mut self, response: &[u8]) -> Result<Vec<u8>, SaslError> {
        let response = String::from_utf8_lossy(response);
        let tokens: Vec<_> = response.splitn(4, '\0').collect();
        let [authorization_id, name, password] = tokens[..] else {
            let count = tokens.len();
            let message = format!("Invalid SASL/PLAIN response: expected 3 tokens, got {count}");
            return Err(SaslError::Public(message));
        };
        let user = self.users.by_name.get(name);
        if !user.is_some_and(|user| is_same_secret(user.password.as_bytes(), password.as_bytes())) {
            let message = "Authentication failed: Invalid username or password";
            return Err(SaslError::Public(message.to_owned()));
        }
        if !authorization_id.is_empty() && authorization_id != name {
            return Err(SaslError::Public(OTHER_AUTHORIZATION_ID.to_owned()));
        }
        self.is_complete = true;
        Ok(Vec::new())
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }
}

#[derive(Clone, Copy, Debug)]
enum ScramMechanism {
    Sha256,
    Sha512,
}

impl ScramMechanism {
    fn algorithm(self) -> hmac::Algorithm {
        match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        }
    }

    fn hmac(self, key: &[u8], message: &str) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.algorithm(), key), message.as_bytes()).as_ref().to_vec()
    }

    fn hash(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.algorithm().digest_algorithm(), bytes).as_ref().to_vec()
    }

    fn credential(self, password: &str, salt: &[u8]) -> ScramCredential {
        let derivation = match self {
            Self::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            Self::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        };
        let mut salted = vec![0; self.algorithm().digest_algorithm().output_len()];
        pbkdf2::derive(derivation, ITERATIONS, salt, password.as_bytes(), &mut salted);
        ScramCredential {
            salt: salt.to_vec(),
            stored_key: self.hash(&self.hmac(&salted, "Client Key")),
            server_key: self.hmac(&salted, "Server Key"),
        }
    }
}

#[derive(Clone, Debug)]
struct ScramCredential {
    salt: Vec<u8>,
    stored_key: Vec<u8>,
    server_key: Vec<u8>,
}

#[derive(Debug)]
struct ScramServer {
    users: Users,
    mechanism: ScramMechanism,
    /// Present only between the client-first and client-final messages.
    challenge: Option<ScramChallenge>,
    is_complete: bool,
}

#[derive(Debug)]
struct ScramChallenge {
    credential: ScramCredential,
    nonce: String,
    /// The client-first and server-first messages, which form the start of `AuthMessage`.
    messages: String,
}

const INVALID_MESSAGE: SaslError = SaslError::Private("an invalid message");

/// Returns the value of a SCRAM message attribute such as `r=`.
fn attribute<'a>(message: &'a str, name: &str) -> Result<&'a str, SaslError> {
    message.split(',').find_map(|part| part.strip_prefix(name)).ok_or(INVALID_MESSAGE)
}

impl ScramServer {
    /// Handles the client-first message: `n,[a=ID],n=USER,r=NONCE`.
    fn handle_first_message(&mut self, message: &str) -> Result<String, SaslError> {
        let rest = message.strip_prefix("n,").ok_or(INVALID_MESSAGE)?;
        let (authorization_id, bare) = rest.split_once(',').ok_or(INVALID_MESSAGE)?;
        let escaped_name = attribute(bare, "n=")?;
        let name = escaped_name.replace("=2C", ",").replace("=3D", "=");
        let user = self.users.by_name.get(&name).ok_or(SaslError::Private("an unknown user"))?;
        if !authorization_id.is_empty() && authorization_id != format!("a={escaped_name}") {
            return Err(SaslError::Public(OTHER_AUTHORIZATION_ID.to_owned()));
        }
        let credential = user.scram_credentials[self.mechanism as usize]
            .get_or_init(|| self.mechanism.credential(&user.password, &random_bytes()));
        let nonce = attribute(bare, "r=")?.to_owned() + &BASE64_STANDARD.encode(random_bytes());
        let salt = BASE64_STANDARD.encode(&credential.salt);
        let reply = format!("r={nonce},s={salt},i={ITERATIONS}");
        let messages = format!("{bare},{reply}");
        self.challenge = Some(ScramChallenge { credential: credential.clone(), nonce, messages });
        Ok(reply)
    }

    /// Handles the client-final message: `c=BINDING,r=NONCE,p=PROOF`.
    fn handle_final_message(
        &mut self,
        message: &str,
        challenge: &ScramChallenge,
    ) -> Result<String, SaslError> {
        let (without_proof, proof) = message.rsplit_once(",p=").ok_or(INVALID_MESSAGE)?;
        match attribute(without_proof, "r=")?.strip_suffix(&challenge.nonce) {
            None => return Err(SaslError::Private("a wrong nonce")),
            Some(prefix) if !prefix.is_empty() && self.users.requires_exact_nonce => {
                let detail = "the nonce of librdkafka before 2.6.1, which Kafka 4 rejects";
                return Err(SaslError::Private(detail));
            }
            Some(_) => {}
        }

        let ScramCredential { stored_key, server_key, .. } = &challenge.credential;
        let signed = format!("{},{without_proof}", challenge.messages);
        let proof = BASE64_STANDARD.decode(proof).map_err(|_| INVALID_MESSAGE)?;
        let signature = self.mechanism.hmac(stored_key, &signed);
        // RFC 5802: ClientProof = ClientKey XOR ClientSignature, and StoredKey = H(ClientKey).
        let client_key: Vec<_> = proof.iter().zip(signature).map(|(a, b)| a ^ b).collect();
        if !is_same_secret(&self.mechanism.hash(&client_key), stored_key) {
            return Err(SaslError::Private("a wrong password"));
        }

        self.is_complete = true;
        Ok(format!("v={}", BASE64_STANDARD.encode(self.mechanism.hmac(server_key, &signed))))
    }
}

impl SaslServer for ScramServer {
    fn evaluate_response(&mut self, response: &[u8]) -> Result<Vec<u8>, SaslError> {
        let message = str::from_utf8(response).map_err(|_| INVALID_MESSAGE)?;
        let reply = match self.challenge.take() {
            Some(challenge) => self.handle_final_message(message, &challenge),
            None => self.handle_first_message(message),
        };
        reply.map(String::into_bytes)
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }
}
