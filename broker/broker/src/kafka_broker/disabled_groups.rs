//! Share group (KIP-932) and Streams group (KIP-1071) requests. These groups are not simulated, so
//! the broker responds as if `share.version` and `streams.version` were 0.

use kafka_wire::error::UNSUPPORTED_VERSION;
use kafka_wire::messages as m;
use kafka_wire::{Request, Response};

/// The error response for a share or Streams group request, or `None` for any other request.
pub fn rejection(request: &Request) -> Option<Response> {
    macro_rules! rejected {
        ($message:ty) => {
            <$message>::default().with_error_code(UNSUPPORTED_VERSION)
        };
    }
    Some(match request {
        Request::ShareGroupHeartbeat(_) => rejected!(m::ShareGroupHeartbeatResponse).into(),
        Request::ShareFetch(_) => rejected!(m::ShareFetchResponse).into(),
        Request::ShareAcknowledge(_) => rejected!(m::ShareAcknowledgeResponse).into(),
        Request::AlterShareGroupOffsets(_) => rejected!(m::AlterShareGroupOffsetsResponse).into(),
        Request::DeleteShareGroupOffsets(_) => rejected!(m::DeleteShareGroupOffsetsResponse).into(),
        Request::StreamsGroupHeartbeat(_) => rejected!(m::StreamsGroupHeartbeatResponse).into(),
        Request::ShareGroupDescribe(body) => {
            use m::share_group_describe_response::DescribedGroup;
            let groups =
                body.group_ids.iter().map(|id| rejected!(DescribedGroup).with_group_id(id.clone()));
            m::ShareGroupDescribeResponse::default().with_groups(groups.collect()).into()
        }
        Request::StreamsGroupDescribe(body) => {
            use m::streams_group_describe_response::DescribedGroup;
            let groups =
                body.group_ids.iter().map(|id| rejected!(DescribedGroup).with_group_id(id.clone()));
            m::StreamsGroupDescribeResponse::default().with_groups(groups.collect()).into()
        }
        Request::DescribeShareGroupOffsets(body) => {
            use m::describe_share_group_offsets_response as response;
            type Group = response::DescribeShareGroupOffsetsResponseGroup;
            let groups = body
                .groups
                .iter()
                .map(|group| rejected!(Group).with_group_id(group.group_id.clone()));
            m::DescribeShareGroupOffsetsResponse::default().with_groups(groups.collect()).into()
        }
        _ => return None,
    })
}
