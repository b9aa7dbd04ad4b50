//! Connects the shared admin handlers to this controller.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use audit::{AuditLog, Client};
use config::keys;
use grpc::v1::{RefusalKind, StatusReply, TopicDefaults};
use ids::{BrokerId, MetadataOffset};
use metadata::image::Image;
use metadata::principal::Principal;
use metadata::security::{AuthContext, Authorizer};
use net::SuperUsers;
use observe::DenialLog;
use server::forwarding::{ControllerRequest, ControllerTimeout, ForwardError};
use server::{AdminContext, Authorize, LocalNode, NodeRole};
use tokio::sync::watch;
use wire::{ApiVersion, RequestHeader};

use crate::apis::admin::AdminService;
use crate::apis::context::{AUDIT_SERVICE, ServiceContext};
use crate::apis::follow;

/// The settings that the Kafka APIs need.
pub struct KafkaSettings {
    super_users: SuperUsers,
    /// The name of the listener whose addresses are in the voter set.
    quorum_listener: String,
    /// `connections.max.idle.ms`.
    pub(super) idle_timeout: Duration,
}

impl KafkaSettings {
    /// Takes the settings from the controller's configuration.
    pub fn new(super_users: SuperUsers) -> KafkaSettings {
        let config = super_users.config();
        let idle_ms = u64::try_from(config.get(keys::CONNECTIONS_MAX_IDLE_MS));
        KafkaSettings {
            quorum_listener: config
                .get(keys::CONTROLLER_LISTENER_NAMES)
                .first()
                .map(|name| name.to_uppercase())
                .unwrap_or_default(),
            idle_timeout: idle_ms.map_or(Duration::MAX, Duration::from_millis),
            super_users,
        }
    }

    /// Returns the authorizer. `None` allows every request.
    pub fn authorizer(&self) -> Option<&Authorizer> {
        self.super_users.authorizer()
    }
}

/// The context of one request.
#[derive(Clone)]
pub struct RequestContext {
    pub services: Arc<ServiceContext>,
    pub settings: Arc<KafkaSettings>,
    pub image: Arc<Image>,
    /// Empty until the cluster is bootstrapped.
    pub cluster_id: String,
    pub principal: Principal,
    pub host: IpAddr,
    pub header: RequestHeader,
}

impl Authorize for RequestContext {
    fn image(&self) -> &Image {
        &self.image
    }

    fn authorizer(&self) -> Option<&Authorizer> {
        self.settings.authorizer()
    }

    fn client(&self) -> AuthContext<'_> {
        AuthContext {
            principal: &self.principal,
            host: self.host,
        }
    }

    fn denials(&self) -> &DenialLog {
        &self.services.denials
    }

    fn audit(&self) -> (&AuditLog, Client<'_>) {
        let client = Client {
            principal: &self.principal,
            host: self.host,
            client_id: self.client_id(),
            service: AUDIT_SERVICE,
        };
        (&self.services.audit, client)
    }
}

impl AdminContext for RequestContext {
    fn node(&self) -> LocalNode<'_> {
        LocalNode {
            id: BrokerId(self.services.quorum.peers().controller_id().0),
            role: NodeRole::Controller,
            config: self.settings.super_users.config(),
            controller_listener: &self.settings.quorum_listener,
            clock: self.services.clock.as_ref(),
            entropy: self.services.entropy.as_ref(),
        }
    }

    fn version(&self) -> ApiVersion {
        self.header.api_version
    }

    fn client_id(&self) -> &str {
        self.header.client_id.as_deref().unwrap_or_default()
    }

    /// The controller's own defaults apply to no topic, so it takes those of a broker, as if that had forwarded the request.
    fn topic_defaults(&self) -> TopicDefaults {
        let reported = self.services.topic_defaults.lock();
        let mut brokers = Vec::from_iter(self.image.brokers.iter());
        brokers.sort_by_key(|(_, broker)| broker.fenced);
        let found = brokers.into_iter().find_map(|(id, _)| reported.get(id).cloned());
        found.unwrap_or(TopicDefaults {
            entries: Vec::new(),
            is_unknown: true,
        })
    }

    fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    fn latest_image(&self) -> Arc<Image> {
        self.services.published.image()
    }

    fn applied_offset(&self) -> watch::Receiver<MetadataOffset> {
        self.services.published.updates()
    }

    async fn active_controller_status(&self) -> Result<StatusReply, ForwardError> {
        let status = follow::status(&self.services);
        status.active.then_some(status).ok_or(ForwardError::NotActive)
    }

    async fn send_command<C: ControllerRequest>(
        &self,
        command: C,
        timeout: Duration,
    ) -> Result<C::Reply, ForwardError> {
        let service = AdminService(Arc::clone(&self.services));
        // The service reports its errors inside the reply.
        let Ok(Ok(reply)) = tokio::time::timeout(timeout, command.execute(&service)).await else {
            return Err(ControllerTimeout.into());
        };
        match C::refusal(reply.get_ref()) {
            Some(refusal) if refusal.kind() == RefusalKind::NotActive => Err(ForwardError::NotActive),
            _ => Ok(reply.into_inner()),
        }
    }
}
