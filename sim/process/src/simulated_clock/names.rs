//! The program's name server. Every host name exists, because any of them may be meant for Kafka.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The start of the range that RFC 2544 reserves for tests.
const FIRST_ADDRESS: u32 = Ipv4Addr::new(198, 18, 0, 1).to_bits();
const HEADER_BYTES: usize = 12;
/// The type `A` and the class `IN`.
const IPV4_QUESTION: [u8; 4] = [0, 1, 0, 1];

/// The names that the program has looked up, in the order of their addresses.
#[derive(Clone, Default)]
pub struct HostNames(Vec<String>);

impl HostNames {
    /// Responds to a DNS query (RFC 1035, section 4.1). A name has only an `A` record.
    pub fn respond(&mut self, query: &[u8]) -> Option<Vec<u8>> {
        let mut labels = Vec::new();
        let mut end = HEADER_BYTES;
        while let length @ 1.. = usize::from(*query.get(end)?) {
            labels.push(String::from_utf8_lossy(query.get(end + 1..=end + length)?));
            end += 1 + length;
        }
        let question = query.get(HEADER_BYTES..end + 1 + IPV4_QUESTION.len())?;
        let has_answer = question.ends_with(&IPV4_QUESTION);
        let flags_and_counts = [0x85, 0x80, 0, 1, 0, has_answer.into(), 0, 0, 0, 0];
        let mut response = [&query[..2], &flags_and_counts, question].concat();
        if has_answer {
            let name = labels.join(".").to_lowercase();
            let index = self.0.iter().position(|known| *known == name).unwrap_or_else(|| {
                self.0.push(name);
                self.0.len() - 1
            });
            // A pointer to the name in the question, the type, a TTL of 60 s, and the length.
            response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]);
            response.extend((FIRST_ADDRESS + index as u32).to_be_bytes());
        }
        Some(response)
    }

    /// Restores the host name in the destination of a connection.
    pub fn name_of(&self, destination: &str) -> String {
        let Ok(address) = destination.parse::<SocketAddr>() else { return destination.to_owned() };
        let host = match address.ip() {
            ip if ip.is_loopback() || ip.is_unspecified() => Some("localhost"),
            IpAddr::V4(ip) => {
                self.0.get(ip.to_bits().wrapping_sub(FIRST_ADDRESS) as usize).map(String::as_str)
            }
            IpAddr::V6(_) => None,
        };
        host.map_or_else(|| destination.to_owned(), |host| format!("{host}:{}", address.port()))
    }
}
