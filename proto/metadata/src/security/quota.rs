//! How much clients may take, and whose quota counts for whom.

use core::net::IpAddr;
use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;

/// A limit: never infinite and no "not a number", so that it equals itself.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rate(f64);

impl Eq for Rate {}

impl Rate {
    /// A limit above nothing.
    #[must_use]
    pub fn new(value: f64) -> Option<Rate> {
        (value.is_finite() && 0.0 < value).then_some(Rate(value))
    }

    /// Its value.
    #[must_use]
    pub const fn get(self) -> f64 {
        self.0
    }
}

/// A user, a client id or an address that a quota is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntityName {
    /// Whoever has none of his own.
    Default,
    /// This one.
    Named(String),
}

/// Whom a quota is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "ClientQuotaEntity")]
pub enum QuotaEntity {
    /// A user, whatever his programs call themselves.
    User(EntityName),
    /// A client id, whoever uses it.
    Client(EntityName),
    /// A client id of a user.
    UserClient(EntityName, EntityName),
    /// An address.
    Ip(EntityName),
}

/// What a part of an entity names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntityKind {
    /// A user.
    User,
    /// A client id.
    Client,
    /// An address.
    Ip,
}

impl EntityKind {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::User, Self::Client, Self::Ip];

    /// Kafka's word for it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Client => "client-id",
            Self::Ip => "ip",
        }
    }

    /// The kind of this word, if there is one.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

impl QuotaEntity {
    /// The entity of these parts; `None` where they do not go together.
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

    /// What names this entity, by the kind of part.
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

/// An address as the name of an entity: always written in the same way, so that it is found however it was given.
#[must_use]
pub fn canonical_ip(text: &str) -> Option<String> {
    let address: IpAddr = text.parse().ok()?;
    Some(address.to_canonical().to_string())
}

/// What is limited, by Kafka's keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuotaKey {
    /// Bytes written in a second.
    ProducerByteRate,
    /// Bytes read in a second.
    ConsumerByteRate,
    /// Time of a thread, in hundredths of it.
    RequestPercentage,
    /// Partitions created and deleted in a second.
    ControllerMutationRate,
    /// New connections in a second.
    ConnectionCreationRate,
}

impl QuotaKey {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
    ];

    /// Kafka's name for it.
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

    /// Whether it is for addresses, and not for users and client ids (R4.31).
    #[must_use]
    pub const fn is_ip_quota(self) -> bool {
        matches!(self, Self::ConnectionCreationRate)
    }

    /// The highest limit where only whole numbers are limits.
    #[must_use]
    pub const fn integer_max(self) -> Option<f64> {
        match self {
            Self::ProducerByteRate | Self::ConsumerByteRate => Some(i64::MAX as f64),
            Self::ConnectionCreationRate => Some(i32::MAX as f64),
            Self::RequestPercentage | Self::ControllerMutationRate => None,
        }
    }

    /// The key of this name, if there is one.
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
    /// Sets or removes one limit.
    pub fn set(&mut self, entity: QuotaEntity, key: QuotaKey, rate: Option<Rate>) {
        let mut limits = self.0.get(&entity).cloned().unwrap_or_default();
        match rate {
            Some(rate) => Arc::make_mut(&mut limits).insert(key, rate),
            None => Arc::make_mut(&mut limits).remove(&key),
        };
        match limits.is_empty() {
            true => self.0.remove(&entity),
            false => self.0.insert(entity, limits),
        };
    }

    /// The limits of one entity.
    #[must_use]
    pub fn get(&self, entity: &QuotaEntity) -> Option<&BTreeMap<QuotaKey, Rate>> {
        self.0.get(entity).map(AsRef::as_ref)
    }

    /// Every entity with its limits, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<QuotaKey, Rate>)> {
        self.0.iter().map(|(entity, limits)| (entity, limits.as_ref()))
    }

    pub(super) fn count_changes(&self, after: &Self) -> usize {
        self.0.diff(&after.0).count()
    }

    /// Whether there is none at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The limit that holds for a client: that of the most specific entity that has one (R4.33). All clients of that entity share
    /// it.
    #[must_use]
    pub fn for_client(&self, key: QuotaKey, user: &str, client_id: &str) -> Option<(QuotaEntity, Rate)> {
        use EntityName::{Default, Named};
        if self.is_empty() {
            return None;
        }
        let (user, client) = (Named(user.to_owned()), Named(client_id.to_owned()));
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

    /// The limit that holds for new connections from an address.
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
