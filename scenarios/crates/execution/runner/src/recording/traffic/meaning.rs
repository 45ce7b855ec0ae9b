//! Types shared by the protocol decoders.

use bytes::Bytes;
use report::traffic::{MessageKind, MessageType, Purpose};

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    /// The end that opened the connection.
    Client,
    Server,
}

impl Side {
    pub fn other(self) -> Self {
        if self == Self::Client { Self::Server } else { Self::Client }
    }
}

/// Decodes both directions of a connection, starting from its first byte.
pub(super) trait Decoder {
    /// Consumes `bytes` and returns the messages that they complete.
    fn read(&mut self, sender: Side, bytes: &Bytes) -> Vec<Meaning>;
}

#[derive(Clone, Debug)]
pub(super) struct Meaning {
    pub message_type: MessageType,
    pub number: Option<i64>,
}

impl Meaning {
    pub fn new(kind: MessageKind, purpose: Purpose, name: &'static str) -> Self {
        let message_type = MessageType {
            kind,
            purpose,
            name,
            is_answer: false,
            answers_pre_vote: false,
            error: None,
            text: None,
        };
        Self { message_type, number: None }
    }

    pub fn with_number(self, number: impl Into<i64>) -> Self {
        Self { number: Some(number.into()), ..self }
    }

    pub fn with_purpose(mut self, purpose: Purpose) -> Self {
        self.message_type.purpose = purpose;
        self
    }

    /// Creates a response to this request.
    pub fn answer(&self, kind: MessageKind) -> Self {
        let answers_pre_vote = self.message_type.kind == MessageKind::AskPreVote;
        let message_type =
            MessageType { kind, is_answer: true, answers_pre_vote, ..self.message_type.clone() };
        Self { message_type, number: None }
    }

    pub fn refusal(&self, error: String) -> Self {
        let mut refusal = self.answer(MessageKind::Refusal);
        refusal.message_type.error = Some(error);
        refusal
    }
}
