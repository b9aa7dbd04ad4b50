//! Tests of the authorizer against a model that scans all ACLs, and of quota precedence.

use std::net::IpAddr;

use metadata::principal::Principal;
use metadata::security::{
    Acl, AclFilter, Acls, AuthContext, AuthorizationResult, Authorizer, EntityName, HostKind, Operation,
    PatternFilter, PatternType, Permission, QuotaEntity, QuotaKey, Quotas, Rate, ResourceType,
};
use proptest::prelude::*;
use proptest::sample::select;

/// Names that are prefixes of each other, even within a character: ä, ö and ü share their first byte.
const NAMES: &[&str] = &[
    "a", "ab", "abc", "abd", "b", "ä", "äb", "ö", "öü", "aä", "aö", "*", "*a", "日", "日本",
];
const PRINCIPALS: &[&str] = &["User:alice", "User:bob", "User:*", "Group:alice"];
const HOSTS: &[&str] = &[
    "*",
    "10.1.2.3",
    "10.0.0.0/8",
    "0.0.0.0/0",
    "::/0",
    "2001:db8::/33",
    "::ffff:10.1.2.3",
    "somewhere",
];
const ADDRESSES: &[&str] = &[
    "10.1.2.3",
    "11.0.0.1",
    "2001:db8::1",
    "2001:db8:8000::1",
    "::ffff:10.1.2.3",
];
const OPERATIONS: &[Operation] = &[
    Operation::All,
    Operation::Read,
    Operation::Write,
    Operation::Describe,
    Operation::AlterConfigs,
    Operation::DescribeConfigs,
];
const TYPES: &[ResourceType] = &[ResourceType::Topic, ResourceType::Group];

fn acl() -> impl Strategy<Value = Acl> {
    let words = (
        select(TYPES),
        select(PatternType::ALL),
        select(OPERATIONS),
        select(Permission::ALL),
    );
    let texts = (select(NAMES), select(PRINCIPALS), select(HOSTS));
    (words, texts).prop_map(
        |((resource_type, pattern_type, operation, permission), (name, principal, host))| Acl {
            resource_type,
            pattern_type,
            name: name.to_owned(),
            principal: principal.to_owned(),
            host: host.to_owned(),
            operation,
            permission,
        },
    )
}

fn acl_lists(most: usize) -> impl Strategy<Value = Vec<Acl>> {
    proptest::collection::vec(acl(), 0..most)
}

fn acls(acl_list: &[Acl]) -> Acls {
    let mut acls = Acls::default();
    for acl in acl_list {
        acls.insert(acl.clone());
    }
    acls
}

fn bits(address: IpAddr) -> Vec<bool> {
    let bytes = match address.to_canonical() {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    let bits = bytes
        .iter()
        .flat_map(|byte| (0..8).rev().map(move |at| byte >> at & 1 == 1));
    bits.collect()
}

/// Matches an ACL host against an address, bit by bit.
fn host_matches(host: &str, from: IpAddr) -> bool {
    let (base, length) = match host.split_once('/') {
        None if host == "*" => return true,
        None => (host, None),
        Some((base, length)) => (base, Some(length.parse::<usize>().unwrap())),
    };
    let Ok(base) = base.parse::<IpAddr>() else {
        return false;
    };
    let (base, from) = (bits(base), bits(from));
    let length = length.unwrap_or(base.len());
    base.len() == from.len() && base[..length] == from[..length]
}

fn matches_resource(acl: &Acl, resource_type: ResourceType, name: &str) -> bool {
    acl.resource_type == resource_type
        && match acl.pattern_type {
            PatternType::Literal => acl.name == name || acl.name == "*",
            PatternType::Prefixed => name.starts_with(&acl.name),
        }
}

/// A literal implementation of R4.53 to R4.55.
fn model(
    acl_list: &[Acl],
    open: bool,
    principal: &str,
    from: IpAddr,
    requested: Operation,
    name: &str,
) -> bool {
    let about: Vec<&Acl> = acl_list
        .iter()
        .filter(|acl| matches_resource(acl, ResourceType::Topic, name))
        .collect();
    let implied: &[Operation] = match requested {
        Operation::Describe => &[
            Operation::Read,
            Operation::Write,
            Operation::Delete,
            Operation::Alter,
        ],
        Operation::DescribeConfigs => &[Operation::AlterConfigs],
        _ => &[],
    };
    let counts = |permission: Permission, also: &[Operation]| {
        about.iter().any(|acl| {
            acl.permission == permission
                && (acl.principal == principal || acl.principal == "User:*")
                && host_matches(&acl.host, from)
                && ([Operation::All, requested].contains(&acl.operation) || also.contains(&acl.operation))
        })
    };
    if counts(Permission::Deny, &[]) {
        false
    } else {
        counts(Permission::Allow, implied) || (open && about.is_empty())
    }
}

fn authorizer(open: bool) -> Authorizer {
    Authorizer {
        super_users: vec![Principal::user("root")],
        allow_if_no_acl_found: open,
    }
}

proptest! {
    #[test]
    fn authorize_matches_a_linear_scan_of_all_acls(
        acl_list in acl_lists(40),
        name in select(NAMES),
        user in select(&["alice", "bob", "carol"][..]),
        from in select(ADDRESSES),
        requested in select(&OPERATIONS[1..]),
        open in any::<bool>(),
    ) {
        let (principal, host): (Principal, IpAddr) = (Principal::user(user), from.parse().unwrap());
        let acls = acls(&acl_list);
        let context = AuthContext { principal: &principal, host };

        let result = authorizer(open).authorize(&acls, context, requested, ResourceType::Topic, name);

        let expected = model(&acl_list, open, &principal.to_string(), host, requested, name);
        prop_assert_eq!(result.is_allowed(), expected, "{:?}", result);
        if let AuthorizationResult::DeniedBy(acl) | AuthorizationResult::AllowedBy(acl) = result {
            prop_assert!(acl_list.contains(acl) && matches_resource(acl, ResourceType::Topic, name));
        }
    }

    /// If any topic is writable, one of these is: a name in an ACL, an extension of such a name, or a name in no ACL.
    #[test]
    fn authorize_by_resource_type_allows_iff_some_resource_is_allowed(
        acl_list in acl_lists(12),
        from in select(ADDRESSES),
        open in any::<bool>(),
    ) {
        let (principal, host): (Principal, IpAddr) = (Principal::user("alice"), from.parse().unwrap());
        let acls = acls(&acl_list);
        let context = AuthContext { principal: &principal, host };
        let authorizer = authorizer(open);
        let longer = NAMES.iter().map(|name| format!("{name}z"));
        let mut names = NAMES.iter().map(ToString::to_string).chain(longer).chain(["z".to_owned()]);

        let may = |name: &str| {
            let result = authorizer.authorize(&acls, context, Operation::Write, ResourceType::Topic, name);
            result.is_allowed()
        };

        prop_assert_eq!(
            authorizer.authorize_by_resource_type(&acls, context, Operation::Write, ResourceType::Topic),
            names.any(|name| may(&name))
        );
    }

    #[test]
    fn filter_returns_all_matches_grouped_by_pattern(
        acl_list in acl_lists(40),
        resource_type in proptest::option::of(select(TYPES)),
        name in proptest::option::of(select(NAMES)),
        principal in proptest::option::of(select(PRINCIPALS)),
        pattern in select(&[
            PatternFilter::Any,
            PatternFilter::Match,
            PatternFilter::Only(PatternType::Literal),
            PatternFilter::Only(PatternType::Prefixed),
        ][..]),
    ) {
        let filter = AclFilter {
            resource_type,
            pattern,
            name: name.map(str::to_owned),
            principal: principal.map(str::to_owned),
            ..AclFilter::default()
        };
        let acls = acls(&acl_list);

        let found: Vec<&Acl> = acls.matching(&filter).collect();

        let mut sorted = found.clone();
        sorted.sort();
        prop_assert_eq!(sorted, acls.iter().filter(|acl| filter.matches(acl)).collect::<Vec<_>>());
        let resource_of = |acl: &Acl| (acl.resource_type, acl.pattern_type, acl.name.clone());
        let mut resources: Vec<_> = found.iter().map(|acl| resource_of(acl)).collect();
        resources.dedup();
        let count = resources.len();
        resources.sort();
        resources.dedup();
        prop_assert_eq!(resources.len(), count, "each pattern comes in one piece");
    }

    #[test]
    fn cidr_range_matches_addresses_with_the_same_prefix(
        base in any::<u32>(),
        length in 0_usize..=32,
        flipped in 0_usize..32,
    ) {
        let range = format!("{}/{length}", IpAddr::from(base.to_be_bytes()));
        let other = IpAddr::from((base ^ (1 << (31 - flipped))).to_be_bytes());
        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: "*".to_owned(),
            principal: "User:*".to_owned(),
            host: range,
            operation: Operation::All,
            permission: Permission::Allow,
        };
        let (acls, principal) = (acls(&[acl]), Principal::user("alice"));
        let context = AuthContext { principal: &principal, host: other };

        let result = authorizer(false).authorize(&acls, context, Operation::Read, ResourceType::Topic, "t");

        prop_assert_eq!(result.is_allowed(), length <= flipped);
    }
}

/// BC-146: a prefix of one character must match.
#[test]
fn a_prefix_may_be_one_letter_long() {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        name: "t".to_owned(),
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation: Operation::All,
        permission: Permission::Allow,
    };
    let (acls, alice) = (acls(&[acl]), Principal::user("alice"));
    let context = AuthContext {
        principal: &alice,
        host: [127, 0, 0, 1].into(),
    };
    for operation in Operation::ALL {
        let result = authorizer(false).authorize(&acls, context, *operation, ResourceType::Topic, "topic");
        assert!(result.is_allowed(), "ALL implies {operation}");
    }
    let other = authorizer(false).authorize(&acls, context, Operation::Read, ResourceType::Topic, "other");
    assert_eq!(other, AuthorizationResult::DefaultDeny);
}

#[test]
fn super_users_bypass_deny_acls() {
    let acl = Acl {
        resource_type: ResourceType::Cluster,
        pattern_type: PatternType::Literal,
        name: "kafka-cluster".to_owned(),
        principal: "User:*".to_owned(),
        host: "*".to_owned(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    let (acls, root) = (acls(&[acl]), Principal::user("root"));
    let context = AuthContext {
        principal: &root,
        host: [127, 0, 0, 1].into(),
    };
    let result = authorizer(false).authorize(
        &acls,
        context,
        Operation::Alter,
        ResourceType::Cluster,
        "kafka-cluster",
    );
    assert_eq!(result, AuthorizationResult::SuperUser);
}

#[test]
fn hosts_are_addresses_ranges_or_names() {
    use HostKind::{Malformed, Plain, Range};
    let hosts = [
        ("*", Plain),
        ("10.0.0.1", Plain),
        ("somewhere", Plain),
        ("10.0.0.0/8", Range),
        ("10.0.0.1/8", Range),
        ("10.0.0.0/0", Range),
        ("2001:db8::/128", Range),
        ("", Malformed),
        ("10.0.0.0/33", Malformed),
        ("10.0.0.0/", Malformed),
        ("10.0.0.0/+8", Malformed),
        ("10.0.0.0/8/8", Malformed),
        ("somewhere/8", Malformed),
        ("2001:db8::/129", Malformed),
        ("::ffff:10.0.0.0/104", Malformed),
    ];
    for (host, kind) in hosts {
        assert_eq!(HostKind::classify(host), kind, "{host}");
    }
}

/// BC-157: the default entity differs from a user or client named `<default>`, and the most specific quota applies.
#[test]
fn most_specific_quota_applies() {
    use EntityName::Default;
    let named = |name: &str| EntityName::Named(name.to_owned());
    let (user, client) = (|| named("u"), || named("c"));
    let in_order = [
        QuotaEntity::UserClient(user(), client()),
        QuotaEntity::UserClient(user(), Default),
        QuotaEntity::User(user()),
        QuotaEntity::UserClient(Default, client()),
        QuotaEntity::UserClient(Default, Default),
        QuotaEntity::User(Default),
        QuotaEntity::Client(client()),
        QuotaEntity::Client(Default),
    ];
    let key = QuotaKey::ProducerByteRate;
    let rate = |at: usize| Rate::new(f64::from(u8::try_from(at).unwrap()) + 1.0).unwrap();
    let mut quotas = Quotas::default();
    quotas.set(QuotaEntity::User(named("<default>")), key, Rate::new(99.0));
    for (at, entity) in in_order.iter().enumerate() {
        quotas.set(entity.clone(), key, Some(rate(at)));
    }
    for (at, entity) in in_order.iter().enumerate() {
        assert_eq!(quotas.for_client(key, "u", "c"), Some((entity.clone(), rate(at))));
        assert_eq!(quotas.for_client(QuotaKey::ConsumerByteRate, "u", "c"), None);
        quotas.set(entity.clone(), key, None);
    }
    assert_eq!(quotas.for_client(key, "u", "c"), None);
    assert!(
        quotas.for_client(key, "<default>", "c").is_some(),
        "a name like any other"
    );
}
