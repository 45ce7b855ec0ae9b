//! DescribeAcls, CreateAcls and DeleteAcls, answered as by a broker without an authorizer
//! (`KafkaApis.handleDescribeAcls` and its siblings). Authorizers are not simulated.

use kafka_wire::Response;
use kafka_wire::error::SECURITY_DISABLED;
use kafka_wire::messages as m;
use kafka_wire::messages::StrBytes;

use super::admin_request::AdminRequest;

pub fn describe_acls() -> AdminRequest {
    let response = m::DescribeAclsResponse::default().with_error_code(SECURITY_DISABLED);
    answered(response.with_error_message(message()).into())
}

pub fn create_acls(body: &m::CreateAclsRequest) -> AdminRequest {
    let result = m::create_acls_response::AclCreationResult::default()
        .with_error_code(SECURITY_DISABLED)
        .with_error_message(message());
    let results = vec![result; body.creations.len()];
    answered(m::CreateAclsResponse::default().with_results(results).into())
}

pub fn delete_acls(body: &m::DeleteAclsRequest) -> AdminRequest {
    let result = m::delete_acls_response::DeleteAclsFilterResult::default()
        .with_error_code(SECURITY_DISABLED)
        .with_error_message(message());
    let results = vec![result; body.filters.len()];
    answered(m::DeleteAclsResponse::default().with_filter_results(results).into())
}

fn message() -> Option<StrBytes> {
    Some(StrBytes::from_static_str("No Authorizer is configured on the broker"))
}

fn answered(response: Response) -> AdminRequest {
    AdminRequest { operations: Vec::new(), timeout_ms: None, respond: Box::new(|_, _, _| response) }
}
