//! Client quotas, and the rules that select the quota for a client.

use core::net::IpAddr;
use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;

/// A quota value. It is finite and never NaN, so it can implement `Eq`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rate(f64);

impl Eq for Rate {}

impl Rate {
    /// Returns `None` unless the value is finite and positive.
    #[must_use]
    pub fn new(value: f64) -> Option<Rate> {
        (value.is_finite() && value > 0.0).then_some(Rate(value))
    }

    /// Returns the value.
    #[must_use]
    pub const fn get(self) -> f64 {
        self.0
    }
}

/// The name of a user, client ID or IP address in a quota entity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntityName {
    /// The default, for all that have no quota of their own.
    Default,
    Named(String),
}

/// The entity to which a quota applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "ClientQuotaEntity")]
pub enum QuotaEntity {
    /// A user, with any client ID.
    User(EntityName),
    /// A client ID, with any user.
    Client(EntityName),
    /// A client id of a user.
    UserClient(EntityName, EntityName),
    Ip(EntityName),
}

/// The type of one component of a quota entity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntityKind {
    User,
    Client,
    Ip,
}

impl EntityKind {
    /// All component types.
    pub const ALL: [Self; 3] = [Self::User, Self::Client, Self::Ip];

    /// Returns Kafka's name for the type.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Client => "client-id",
            Self::Ip => "ip",
        }
    }

    /// Returns the type with this name, if there is one.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

impl QuotaEntity {
    /// Builds an entity from its components. Returns `None` for an invalid combination.
    #[must_use]
    pub fn from_parts(
        user: Option<EntityName>,
        client: Option<EntityName>,
        ip: Option<EntityName>,
    ) -> Option<Self> {
        match (user, client, ip) {
            (Some(user), None, None) => Some(Self::User(user)),
            (None, Some(client), None) => Some(Self::Client(client)),
            (Some(user), Some(client), None) => Some(Self::UserClient(user, client)),
            (None, None, Some(ip)) => Some(Self::Ip(ip)),
            _ => None,
        }
    }

    /// Returns the entity's component of this type, if it has one.
    #[must_use]
    pub fn component(&self, kind: EntityKind) -> Option<&EntityName> {
        match (kind, self) {
            (EntityKind::User, Self::User(name) | Self::UserClient(name, _))
            | (EntityKind::Client, Self::Client(name) | Self::UserClient(_, name))
            | (EntityKind::Ip, Self::Ip(name)) => Some(name),
            _ => None,
        }
    }
}

/// Returns the canonical form of an IP address, so that any spelling finds the same entity.
#[must_use]
pub fn canonical_ip(text: &str) -> Option<String> {
    let address: IpAddr = text.parse().ok()?;
    Some(address.to_canonical().to_string())
}

/// The type of a quota, named after Kafka's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuotaKey {
    /// Bytes produced per second.
    ProducerByteRate,
    /// Bytes fetched per second.
    ConsumerByteRate,
    /// Request handling time, in percent of one thread.
    RequestPercentage,
    /// Partitions created and deleted per second.
    ControllerMutationRate,
    /// New connections per second.
    ConnectionCreationRate,
}

impl QuotaKey {
    /// All quota keys.
    pub const ALL: [Self; 5] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
    ];

    /// Returns Kafka's name for the key.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
            Self::ControllerMutationRate => "controller_mutation_rate",
            Self::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    /// Returns true if the key applies to IP addresses instead of users and client IDs (R4.31).
    #[must_use]
    pub const fn is_ip_quota(self) -> bool {
        matches!(self, Self::ConnectionCreationRate)
    }

    /// Returns the maximum value if the key accepts only integers.
    #[must_use]
    pub const fn integer_max(self) -> Option<f64> {
        match self {
            Self::ProducerByteRate | Self::ConsumerByteRate => Some(i64::MAX as f64),
            Self::ConnectionCreationRate => Some(i32::MAX as f64),
            Self::RequestPercentage | Self::ControllerMutationRate => None,
        }
    }

    /// Returns the key with this name, if there is one.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.name() == name)
    }
}

/// The quotas of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ClientQuotasImage")]
pub struct Quotas(OrdMap<QuotaEntity, Arc<BTreeMap<QuotaKey, Rate>>>);

impl Quotas {
    /// Sets or removes one quota.
    pub fn set(&mut self, entity: QuotaEntity, key: QuotaKey, rate: Option<Rate>) {
        let mut limits = self.0.get(&entity).cloned().unwrap_or_default();
        match rate {
            Some(rate) => Arc::make_mut(&mut limits).insert(key, rate),
            None => Arc::make_mut(&mut limits).remove(&key),
        };
        if limits.is_empty() {
            self.0.remove(&entity)
        } else {
            self.0.insert(entity, limits)
        };
    }

    /// Returns the quotas of an entity.
    #[must_use]
    pub fn get(&self, entity: &QuotaEntity) -> Option<&BTreeMap<QuotaKey, Rate>> {
        self.0.get(entity).map(AsRef::as_ref)
    }

    /// Returns every entity with its quotas, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<QuotaKey, Rate>)> {
        self.0.iter().map(|(entity, limits)| (entity, limits.as_ref()))
    }

    pub(super) fn count_changes(&self, after: &Self) -> usize {
        self.0.diff(&after.0).count()
    }

    /// Returns true if no quota is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a client's quota, from the most specific entity that has one (R4.33). All clients of that entity share
    /// it.
    #[must_use]
    pub fn for_client(&self, key: QuotaKey, user: &str, client_id: &str) -> Option<(QuotaEntity, Rate)> {
        use EntityName::{Default, Named};
        if self.is_empty() {
            return None;
        }
        let user = Named(user.to_owned());
        let client = Named(client_id.to_owned());
        let candidates = [
            QuotaEntity::UserClient(user.clone(), client.clone()),
            QuotaEntity::UserClient(user.clone(), Default),
            QuotaEntity::User(user),
            QuotaEntity::UserClient(Default, client.clone()),
            QuotaEntity::UserClient(Default, Default),
            QuotaEntity::User(Default),
            QuotaEntity::Client(client),
            QuotaEntity::Client(Default),
        ];
        self.first_match(key, candidates)
    }

    /// Returns the connection rate quota of an address.
    #[must_use]
    pub fn for_address(&self, address: &str) -> Option<(QuotaEntity, Rate)> {
        let address = canonical_ip(address).unwrap_or_else(|| address.to_owned());
        let candidates = [
            QuotaEntity::Ip(EntityName::Named(address)),
            QuotaEntity::Ip(EntityName::Default),
        ];
        self.first_match(QuotaKey::ConnectionCreationRate, candidates)
    }

    fn first_match<const N: usize>(
        &self,
        key: QuotaKey,
        candidates: [QuotaEntity; N],
    ) -> Option<(QuotaEntity, Rate)> {
        candidates.into_iter().find_map(|entity| {
            let rate = self.get(&entity)?.get(&key).copied()?;
            Some((entity, rate))
        })
    }
}
