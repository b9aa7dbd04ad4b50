//! The authorization checks of the APIs for streams groups.
#![cfg(feature = "ci")]

use ::metadata::security::Operation::{Describe, Read};
use wire::ApiKey;
use wire::messages::{
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest, StreamsGroupTopologyDescriptionUpdateRequest,
};

use super::table::{AclCase, call_debug, case, on_group};

/// The cases. The folder `streams_groups` has the checks of topics.
pub const CASES: &[AclCase] = &[
    case(ApiKey::StreamsGroupHeartbeat, &[on_group(Read)], |peer, at| {
        call_debug(
            peer,
            1,
            &StreamsGroupHeartbeatRequest {
                group_id: at.group.into(),
                ..Default::default()
            },
        )
    }),
    case(ApiKey::StreamsGroupDescribe, &[on_group(Describe)], |peer, at| {
        call_debug(
            peer,
            1,
            &StreamsGroupDescribeRequest {
                group_ids: vec![at.group.into()],
                ..Default::default()
            },
        )
    }),
    case(
        ApiKey::StreamsGroupTopologyDescriptionUpdate,
        &[on_group(Read)],
        |peer, at| {
            call_debug(
                peer,
                0,
                &StreamsGroupTopologyDescriptionUpdateRequest {
                    group_id: at.group.into(),
                    ..Default::default()
                },
            )
        },
    ),
];
