//! The authorization checks of the APIs for share groups.
#![cfg(feature = "ci")]

use ::metadata::security::Operation::{ClusterAction, Delete, Describe, Read};
use wire::ApiKey;
use wire::messages::describe_share_group_offsets::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::{self, *};

use super::table::{AclCase, call_debug, case, on_cluster, on_group};

/// A request to the share coordinator about one partition.
macro_rules! state_case {
    ($api:ident, $module:ident::{$request:ident, $topic:ident}) => {
        case(ApiKey::$api, &[on_cluster(ClusterAction)], |peer, at| {
            let topics = vec![messages::$module::$topic {
                partitions: vec![Default::default()],
                ..Default::default()
            }];
            call_debug(
                peer,
                0,
                &$request {
                    group_id: at.group.into(),
                    topics,
                },
            )
        })
    };
}

/// The cases. The folder `share_groups` has the checks of topics, which need a group coordinator.
pub const CASES: &[AclCase] = &[
    case(ApiKey::ShareGroupHeartbeat, &[on_group(Read)], |peer, at| {
        call_debug(
            peer,
            1,
            &ShareGroupHeartbeatRequest {
                group_id: at.group.into(),
                ..Default::default()
            },
        )
    }),
    case(ApiKey::ShareGroupDescribe, &[on_group(Describe)], |peer, at| {
        call_debug(
            peer,
            1,
            &ShareGroupDescribeRequest {
                group_ids: vec![at.group.into()],
                ..Default::default()
            },
        )
    }),
    case(ApiKey::ShareFetch, &[on_group(Read)], |peer, at| {
        call_debug(
            peer,
            2,
            &ShareFetchRequest {
                group_id: Some(at.group.into()),
                ..Default::default()
            },
        )
    }),
    case(ApiKey::ShareAcknowledge, &[on_group(Read)], |peer, at| {
        call_debug(
            peer,
            2,
            &ShareAcknowledgeRequest {
                group_id: Some(at.group.into()),
                ..Default::default()
            },
        )
    }),
    case(
        ApiKey::DescribeShareGroupOffsets,
        &[on_group(Describe)],
        |peer, at| {
            let groups = vec![DescribeShareGroupOffsetsRequestGroup {
                group_id: at.group.into(),
                topics: None,
            }];
            call_debug(
                peer,
                1,
                &DescribeShareGroupOffsetsRequest {
                    groups,
                    describe_in_flight: true,
                },
            )
        },
    ),
    case(ApiKey::AlterShareGroupOffsets, &[on_group(Read)], |peer, at| {
        call_debug(
            peer,
            0,
            &AlterShareGroupOffsetsRequest {
                group_id: at.group.into(),
                ..Default::default()
            },
        )
    }),
    case(
        ApiKey::DeleteShareGroupOffsets,
        &[on_group(Delete)],
        |peer, at| {
            call_debug(
                peer,
                0,
                &DeleteShareGroupOffsetsRequest {
                    group_id: at.group.into(),
                    ..Default::default()
                },
            )
        },
    ),
    state_case!(InitializeShareGroupState, initialize_share_group_state::{InitializeShareGroupStateRequest, InitializeStateData}),
    state_case!(ReadShareGroupState, read_share_group_state::{ReadShareGroupStateRequest, ReadStateData}),
    state_case!(WriteShareGroupState, write_share_group_state::{WriteShareGroupStateRequest, WriteStateData}),
    state_case!(DeleteShareGroupState, delete_share_group_state::{DeleteShareGroupStateRequest, DeleteStateData}),
    state_case!(ReadShareGroupStateSummary, read_share_group_state_summary::{ReadShareGroupStateSummaryRequest, ReadStateSummaryData}),
];
