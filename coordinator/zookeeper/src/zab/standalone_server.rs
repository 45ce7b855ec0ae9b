//! A standalone server, which commits its own proposals as soon as they are on disk. Its zxids
//! continue from the last one, and there are no epochs.

use std::sync::Arc;

use machine::Instant;

use super::RoleResult;
use super::proposal_request_processor::{ProposalRequestProcessor, RequestAuthor};
use crate::event::{Cx, QuorumPeerEvent};
use crate::opcode;
use crate::server::zookeeper_server::ZooKeeperServer;
use crate::txn::TxnLogEntry;
use crate::wire::quorum_packet::LeaderRequest;

#[derive(Debug)]
pub struct StandaloneServer {
    pub(crate) processor: ProposalRequestProcessor,
}

impl StandaloneServer {
    /// Starts to serve clients.
    pub fn new(server: &mut ZooKeeperServer, cx: &mut Cx) -> Self {
        cx.emit(QuorumPeerEvent::StandaloneStarted);
        server.cnxn_factory.start_serving();
        Self { processor: ProposalRequestProcessor::new(server.db.last_zxid(), server, cx) }
    }

    pub fn wake_at(&self) -> Option<Instant> {
        self.processor.wake_at()
    }

    /// # Errors
    /// Fails if the zxids are exhausted.
    pub fn process_request(
        &mut self,
        request: LeaderRequest,
        server: &mut ZooKeeperServer,
        cx: &mut Cx,
    ) -> RoleResult {
        let me = server.config.id;
        let ZooKeeperServer { cnxn_factory, db, .. } = server;
        match request {
            LeaderRequest::Request { session, cxid, opcode: opcode::SYNC, .. } => {
                if self.processor.process_sync((me, session, cxid)) {
                    cnxn_factory.finish_sync(session, cxid, db, cx);
                }
            }
            LeaderRequest::Request { session, cxid, opcode, body, identities } => {
                let author = RequestAuthor { session, cxid, identities };
                let entry = self.processor.submit_request(author, opcode, body, me, server, cx)?;
                server.db.storage.append(entry, cx);
            }
            LeaderRequest::Revalidate { session, .. } => {
                let valid = self.processor.revalidate_session(session, me, server, cx);
                server.cnxn_factory.finish_session_init(session, valid, &mut server.db, cx);
            }
        }
        self.commit_ready(server, cx);
        Ok(())
    }

    fn log(&self, proposals: Vec<Arc<TxnLogEntry>>, server: &mut ZooKeeperServer, cx: &mut Cx) {
        proposals.into_iter().for_each(|entry| server.db.storage.append(entry, cx));
    }

    /// Commits the transactions that are on disk.
    pub fn commit_ready(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        self.processor.ack_own_log(server, cx);
        while let Some((_, syncs)) = self.processor.try_to_commit(server, cx) {
            for (_, session, cxid) in syncs {
                server.cnxn_factory.finish_sync(session, cxid, &mut server.db, cx);
            }
        }
    }

    pub fn touch_local_sessions(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) {
        self.processor.touch_local_sessions(server, cx);
    }

    /// # Errors
    /// Fails if the zxids are exhausted.
    pub fn woke(&mut self, server: &mut ZooKeeperServer, cx: &mut Cx) -> RoleResult {
        if self.wake_at().is_some_and(|at| at <= cx.now()) {
            let proposals = self.processor.expire(server, cx)?;
            self.log(proposals, server, cx);
            self.commit_ready(server, cx);
        }
        Ok(())
    }
}
