//! The golden bytes of delegation tokens and policies.

use crate::principal::Principal;
use crate::record::Record;
use crate::security::DelegationToken;
use crate::topic_policy::{Bounds, ConfigLimit, Policy};

pub(super) fn records() -> Vec<(Record, &'static str)> {
    let token = DelegationToken {
        owner: Principal::user("a"),
        requester: Principal::user("b"),
        renewers: vec![Principal::user("c")],
        issue_ms: 1,
        expiry_ms: 2,
        max_ms: 3,
        fingerprint: "f".into(),
    };
    let bounds = Bounds {
        min: Some(0),
        max: Some(2),
    };
    let policy = Policy {
        topic_prefixes: vec!["t".to_owned()],
        principals: vec![Principal::user("a")],
        names: Some("n".to_owned()),
        partitions: bounds,
        replication_factor: Bounds::default(),
        total_partitions: Some(9),
        configs: [
            ("k".to_owned(), ConfigLimit::Range(bounds)),
            ("l".to_owned(), ConfigLimit::OneOf(vec!["v".to_owned()])),
        ]
        .into(),
    };
    vec![
        (
            Record::DelegationTokenSet("i".to_owned(), Some(token.into())),
            "080a10011a260a016912210a06557365723a611206557365723a621a06557365723a632001280230033a0166",
        ),
        (
            Record::DelegationTokenSet("i".to_owned(), None),
            "080a10011a030a0169",
        ),
        (
            Record::PolicySet("p".to_owned(), Some(policy.into())),
            "08f50710011a300a0170122b0a01741206557365723a611a016e2204080010022a0030093a090a016b1204080010023a060a016c1a0176",
        ),
        (Record::PolicySet("p".to_owned(), None), "08f50710011a030a0170"),
    ]
}
