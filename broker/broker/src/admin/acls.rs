//! DescribeAcls, CreateAcls and DeleteAcls, answered as by a broker without an authorizer
//! (`KafkaApis.handleDescribeAcls` and its siblings). Authorizers are not simulated.

use kafka_wire::error::SECURITY_DISABLED;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;

use super::admin_request::AdminRequest;

/// Without an authorizer, a client may do all that can be done with a topic: a bit for each
/// `AclOperation` from READ (3) to DESCRIBE (8), and for DESCRIBE_CONFIGS and ALTER_CONFIGS.
pub const TOPIC_OPERATIONS: i32 = 0b1101_1111_1000;
/// The same for the cluster: CREATE (5), and those from ALTER (7) to IDEMPOTENT_WRITE (12).
pub const CLUSTER_OPERATIONS: i32 = 0b1_1111_1010_0000;

pub fn describe_acls() -> AdminRequest {
    let response = m::DescribeAclsResponse::default().with_error_code(SECURITY_DISABLED);
    AdminRequest::answered(response.with_error_message(message()))
}

pub fn create_acls(body: &m::CreateAclsRequest) -> AdminRequest {
    let result = m::create_acls_response::AclCreationResult::default()
        .with_error_code(SECURITY_DISABLED)
        .with_error_message(message());
    let results = vec![result; body.creations.len()];
    AdminRequest::answered(m::CreateAclsResponse::default().with_results(results))
}

pub fn delete_acls(body: &m::DeleteAclsRequest) -> AdminRequest {
    let result = m::delete_acls_response::DeleteAclsFilterResult::default()
        .with_error_code(SECURITY_DISABLED)
        .with_error_message(message());
    let results = vec![result; body.filters.len()];
    AdminRequest::answered(m::DeleteAclsResponse::default().with_filter_results(results))
}

fn message() -> Option<StrBytes> {
    Some(StrBytes::from_static_str("No Authorizer is configured on the broker"))
}
