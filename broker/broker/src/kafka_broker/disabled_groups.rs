//! The requests of share groups (KIP-932) and Streams groups (KIP-1071), which are not simulated.
//! They are answered as by a broker on which `share.version` and `streams.version` are 0.

use kafka_wire::error::UNSUPPORTED_VERSION;
use kafka_wire::messages as m;
use kafka_wire::{Request, Response};

/// `None` for other requests.
pub fn refusal(request: &Request) -> Option<Response> {
    macro_rules! refused {
        ($message:ty) => {
            <$message>::default().with_error_code(UNSUPPORTED_VERSION)
        };
    }
    Some(match request {
        Request::ShareGroupHeartbeat(_) => refused!(m::ShareGroupHeartbeatResponse).into(),
        Request::ShareFetch(_) => refused!(m::ShareFetchResponse).into(),
        Request::ShareAcknowledge(_) => refused!(m::ShareAcknowledgeResponse).into(),
        Request::AlterShareGroupOffsets(_) => refused!(m::AlterShareGroupOffsetsResponse).into(),
        Request::DeleteShareGroupOffsets(_) => refused!(m::DeleteShareGroupOffsetsResponse).into(),
        Request::StreamsGroupHeartbeat(_) => refused!(m::StreamsGroupHeartbeatResponse).into(),
        Request::ShareGroupDescribe(body) => {
            use m::share_group_describe_response::DescribedGroup;
            let groups =
                body.group_ids.iter().map(|id| refused!(DescribedGroup).with_group_id(id.clone()));
            m::ShareGroupDescribeResponse::default().with_groups(groups.collect()).into()
        }
        Request::StreamsGroupDescribe(body) => {
            use m::streams_group_describe_response::DescribedGroup;
            let groups =
                body.group_ids.iter().map(|id| refused!(DescribedGroup).with_group_id(id.clone()));
            m::StreamsGroupDescribeResponse::default().with_groups(groups.collect()).into()
        }
        Request::DescribeShareGroupOffsets(body) => {
            use m::describe_share_group_offsets_response as response;
            type Group = response::DescribeShareGroupOffsetsResponseGroup;
            let groups =
                body.groups.iter().map(|it| refused!(Group).with_group_id(it.group_id.clone()));
            m::DescribeShareGroupOffsetsResponse::default().with_groups(groups.collect()).into()
        }
        _ => return None,
    })
}
