//! Handles DescribeAcls, CreateAcls and DeleteAcls like a broker without an authorizer
//! (`KafkaApis.handleDescribeAcls` and related methods). Authorizers are not simulated.

use kafka_wire::error::SECURITY_DISABLED;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;

use super::admin_request::AdminRequest;

/// The authorized operations for a topic. Without an authorizer, everything is allowed: one bit for
/// each `AclOperation` from READ (3) to DESCRIBE (8), plus DESCRIBE_CONFIGS and ALTER_CONFIGS.
pub const TOPIC_OPERATIONS: i32 = 0b1101_1111_1000;
/// The authorized operations for the cluster: CREATE (5), and ALTER (7) to IDEMPOTENT_WRITE (12).
pub const CLUSTER_OPERATIONS: i32 = 0b1_1111_1010_0000;

pub fn describe_acls() -> AdminRequest {
    let response = m::DescribeAclsResponse::default().with_error_code(SECURITY_DISABLED);
    AdminRequest::with_fixed_response(response.with_error_message(message()))
}

pub fn create_acls(body: &m::CreateAclsRequest) -> AdminRequest {
    let result = m::create_acls_response::AclCreationResult::default()
        .with_error_code(SECURITY_DISABLED)
        .with_error_message(message());
    let results = vec![result; body.creations.len()];
    AdminRequest::with_fixed_response(m::CreateAclsResponse::default().with_results(results))
}

pub fn delete_acls(body: &m::DeleteAclsRequest) -> AdminRequest {
    let result = m::delete_acls_response::DeleteAclsFilterResult::default()
        .with_error_code(SECURITY_DISABLED)
        .with_error_message(message());
    let results = vec![result; body.filters.len()];
    AdminRequest::with_fixed_response(m::DeleteAclsResponse::default().with_filter_results(results))
}

fn message() -> Option<StrBytes> {
    Some(StrBytes::from_static_str("No Authorizer is configured on the broker"))
}
