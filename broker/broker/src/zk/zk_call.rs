//! Operations that consist of several ZooKeeper requests. In Kafka, they block a thread. Here, each
//! request has a continuation that receives its reply, so the code still reads sequentially.

use zookeeper::id::SessionId;
use zookeeper::wire::client::{Request, Response};

use super::ZkError;
use crate::event::BrokerContext;
use crate::metadata_cache::MetadataCache;

pub type ZkReply = Result<Response, ZkError>;

pub enum ZkCall<T, E> {
    Done(Result<T, E>),
    /// The next request.
    Request(Request, Continuation<T, E>),
}

/// A callback that is invoked with the reply to a request.
pub type Continuation<T, E> =
    Box<dyn FnOnce(ZkReply, &mut CallContext<'_, '_>) -> ZkCall<T, E> + Send>;

/// The context that is available to an operation when a reply arrives.
pub struct CallContext<'a, 'c> {
    pub session: SessionId,
    pub metadata_cache: &'a MetadataCache,
    pub cx: &'a mut BrokerContext<'c>,
}

impl<T: 'static, E: 'static> ZkCall<T, E> {
    pub fn request(
        request: Request,
        then: impl FnOnce(ZkReply, &mut CallContext<'_, '_>) -> Self + Send + 'static,
    ) -> Self {
        Self::Request(request, Box::new(then))
    }

    /// Continues with the result, even if it is an error.
    pub fn then<U, F>(
        self,
        then: impl FnOnce(Result<T, E>) -> ZkCall<U, F> + Send + 'static,
    ) -> ZkCall<U, F> {
        match self {
            Self::Done(result) => then(result),
            Self::Request(request, continuation) => ZkCall::Request(
                request,
                Box::new(|reply, context| continuation(reply, context).then(then)),
            ),
        }
    }

    /// Continues if there was no error.
    pub fn and_then<U>(
        self,
        then: impl FnOnce(T) -> ZkCall<U, E> + Send + 'static,
    ) -> ZkCall<U, E> {
        self.then(|result| match result {
            Ok(value) => then(value),
            Err(error) => ZkCall::Done(Err(error)),
        })
    }
}
