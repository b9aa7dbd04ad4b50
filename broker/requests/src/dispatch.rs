//! Passes a request to the handler of its API.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_remote_log::Storage;
use metadata::image::Image;
use metadata::record::ConfigResource;
use server::cluster::api_versions;
use wire::messages::ApiVersionsRequest;
use wire::{ApiKey, ApiVersion, Reader, RequestHeader};

use super::audited;
use super::context::{ConnectionContext, RequestContext};
use super::decode::RawRequest;
use super::response::{HandlerResult, HandlerState, respond, respond_throttled};
use super::sender::Sender;
use crate::quotas::QuotaMeter;

/// APIs with the entry points of their handlers, which get the state `S` of their feature. A table must be a `static`, so that its
/// handlers are compiled in their own crate, with that crate's optimisation.
pub type HandlerTable<S> = &'static [(ApiKey, fn(RawRequest, &S) -> HandlerState)];

type Handler = Box<dyn Fn(RawRequest) -> HandlerState + Send + Sync>;

/// The handlers of all APIs.
#[doc(alias = "KafkaApis")]
pub struct Dispatcher {
    pub storage: Arc<Storage>,
    handlers: BTreeMap<ApiKey, Handler>,
}

impl Dispatcher {
    /// Creates a dispatcher that serves only ApiVersions.
    pub fn new(storage: &Arc<Storage>) -> Dispatcher {
        Dispatcher {
            storage: Arc::clone(storage),
            handlers: BTreeMap::new(),
        }
    }

    /// Serves the APIs of a table.
    pub fn add<S: Clone + Send + Sync>(&mut self, table: HandlerTable<S>, state: &S) {
        for (api, start) in table {
            let state = state.clone();
            let replaced = self
                .handlers
                .insert(*api, Box::new(move |raw| start(raw, &state)));
            assert!(replaced.is_none(), "{api} has two handlers");
        }
    }

    /// Starts handling one request.
    pub fn start(
        &self,
        client: &ConnectionContext,
        header: &RequestHeader,
        body: Reader,
        meter: QuotaMeter,
    ) -> HandlerState {
        let api = header.api_key;
        let has_version = api.stable_versions().contains(&header.api_version)
            || api_versions::supported_versions(api, &self.storage.node.config).contains(&header.api_version);
        if !has_version && api == ApiKey::ApiVersions {
            let response = api_versions::unsupported_version_response();
            return HandlerState::Completed(respond(header, ApiVersion(0), &response));
        }
        if !has_version {
            let oldest = *api.stable_versions().start();
            if header.api_version < oldest {
                let failures = self
                    .storage
                    .node
                    .metrics
                    .client_failures
                    .listener(&client.listener);
                client.record_removed_version(&failures, header, oldest);
            }
            return HandlerState::Completed(HandlerResult::Close);
        }
        let request = RawRequest {
            ctx: RequestContext::new(&self.storage, client, header, meter),
            header: header.clone(),
            body,
        };
        if header.broker_secret.is_some() {
            audited::record_secret(&request.ctx);
        }
        if api == ApiKey::ApiVersions {
            client.session.record_requested_apis(header, &request.body);
            return self.list_apis(request);
        }
        // A broker retries after a closed connection. It would take a denial for final, and skip a dead letter.
        if matches!(
            request.ctx.sender,
            Sender::Unregistered | Sender::WrongListener(_)
        ) {
            return HandlerState::Completed(HandlerResult::Close);
        }
        match self.handlers.get(&api) {
            Some(handler) => audited::run(handler, request),
            None => HandlerState::Completed(HandlerResult::Close),
        }
    }

    /// Handles ApiVersions, which is in no table because it lists them.
    fn list_apis(&self, request: RawRequest) -> HandlerState {
        request.dispatch(|ctx, header, request: ApiVersionsRequest| {
            let response = api_versions::handle(&ctx, &request, self.advertised_apis(&ctx.image));
            HandlerState::Completed(respond_throttled(&header, ctx.version, &ctx.meter, response))
        })
    }

    /// Returns the keys of the APIs that ApiVersions lists, in order. Clients use telemetry only if it is listed (D-7).
    pub fn advertised_apis(&self, image: &Image) -> impl Iterator<Item = ApiKey> + use<> {
        let mut apis: Vec<ApiKey> = self.handlers.keys().copied().collect();
        if !has_subscriptions(image) {
            apis.retain(|api| !matches!(api, ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry));
        }
        apis.push(ApiKey::ApiVersions);
        apis.sort_unstable();
        apis.into_iter()
    }
}

/// Returns true if the cluster has a subscription to client metrics.
fn has_subscriptions(image: &Image) -> bool {
    let mut from_first = image
        .configs
        .range(ConfigResource::ClientMetrics(String::new())..);
    matches!(from_first.next(), Some((ConfigResource::ClientMetrics(_), _)))
}

/// Responds to a client that this listener cannot serve: ApiVersions lists only itself, and any other request closes
/// the connection.
pub fn respond_unsupported(header: &RequestHeader) -> HandlerResult {
    let version = header.api_version;
    if header.api_key != ApiKey::ApiVersions {
        return HandlerResult::Close;
    }
    if ApiKey::ApiVersions.versions().contains(&version) {
        respond(header, version, &api_versions::api_versions_only_response())
    } else {
        respond(
            header,
            ApiVersion(0),
            &api_versions::unsupported_version_response(),
        )
    }
}

/// Returns true if the response can grow with the cluster's size, however small the request.
pub fn has_large_response(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Metadata
            | ApiKey::OffsetFetch
            | ApiKey::DescribeGroups
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ShareGroupDescribe
            | ApiKey::StreamsGroupDescribe
            | ApiKey::DescribeShareGroupOffsets
            | ApiKey::ListGroups
            | ApiKey::DescribeProducers
            | ApiKey::DescribeTransactions
            | ApiKey::ListTransactions
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribeTopicPartitions
            | ApiKey::ListPartitionReassignments
            | ApiKey::DescribeAcls
            | ApiKey::DeleteAcls
            | ApiKey::DescribeClientQuotas
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::DescribePolicies
    )
}
