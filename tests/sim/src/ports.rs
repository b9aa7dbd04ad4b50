//! The connections of a broker's tasks to the world: the network, the controllers, the object store and the checkers.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::CommandNetwork;
use broker_network::peers::broker_client::{BrokerAddress, Network};
use broker_remote_log::ObjectStore;
use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt as _};
use grpc::backup::Backup;
use ids::ControllerId;
use metadata::rollback::BrokerLineage;
use object_store_client::StoreErrorKind;
use parking_lot::{Mutex, MutexGuard};
use remote_log::{Outcome, StoreRequest};
use tokio::sync::oneshot;
use wire::{ApiKey, Encoded};

use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeRequest, NodeResponse};
use crate::mirror_source::{self, SharedSource};
use crate::node::{Output, SimTime};
use crate::observation::{Incarnation, Observation};
use crate::rng::Rng;
use crate::store::{StoreCall, StoreError};
use crate::timeline::Fact;
use crate::{controller, controller_api, frames};

/// A call without a response after this time counts as a broken connection.
const CALL_TIMEOUT: Duration = Duration::from_millis(1500);
/// The same for ApiVersions, with which witnesses tell an unresponsive broker from a closed port.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// A handle that the tasks of one broker process share.
#[derive(Clone)]
pub struct Ports {
    pub incarnation: Incarnation,
    state: Arc<Mutex<PortsState>>,
}

/// The state behind [`Ports`].
pub struct PortsState {
    /// The time of the input that the process is handling.
    pub at: SimTime,
    /// The last time at which the process continued after a pause.
    pub resumed_at: Duration,
    pub outputs: Vec<Output>,
    pub active_controller: Option<ControllerId>,
    /// The lineage that commands carry.
    pub lineage: BrokerLineage,
    pub source: Option<SharedSource>,
    pub rng: Rng,
    calls: BTreeMap<CallKey, oneshot::Sender<NodeResponse>>,
    last_number: u64,
}

impl Ports {
    /// Creates the ports of a process that starts now.
    #[must_use]
    pub fn new(incarnation: Incarnation, at: SimTime, source: Option<SharedSource>, rng: Rng) -> Self {
        let state = PortsState {
            at,
            resumed_at: at.elapsed,
            outputs: Vec::new(),
            active_controller: None,
            lineage: BrokerLineage::default(),
            source,
            rng,
            calls: BTreeMap::new(),
            last_number: u64::from(incarnation.boot) << 32,
        };
        Self {
            incarnation,
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Locks the state. No code of the broker may run meanwhile.
    pub fn lock(&self) -> MutexGuard<'_, PortsState> {
        self.state.lock()
    }

    /// Returns the simulation time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.lock().at.elapsed
    }

    /// Returns the node of this process.
    #[must_use]
    pub fn node(&self) -> NodeId {
        NodeId::Broker(self.incarnation.broker.0)
    }

    /// Returns a number that no process of this broker has used.
    #[must_use]
    pub fn next_number(&self) -> u64 {
        let mut state = self.lock();
        state.last_number += 1;
        state.last_number
    }

    /// Queues an output for the world.
    pub fn emit(&self, output: Output) {
        self.lock().outputs.push(output);
    }

    /// Reports an observation to the checkers.
    pub fn observe(&self, observation: Observation) {
        self.emit(Output::Observe(observation));
    }

    /// Records that a rare branch was reached.
    pub fn mark(&self, mark: Mark) {
        self.emit(Output::Mark(mark));
    }

    /// Adds a fact about this broker to the timeline.
    pub fn note(&self, fact: Fact) {
        self.emit(Output::Note(fact.into(), None));
    }

    /// Adds a fact about one of this broker's replicas to the timeline.
    pub fn note_replica(&self, fact: Fact, partition: ids::PartitionId) {
        self.emit(Output::Note(fact.into(), Some(partition)));
    }

    /// Reports something that no fault explains.
    pub fn alarm(&self, message: String) {
        let by = format!("{:?}", self.incarnation);
        self.observe(Observation::Alarm { by, message });
    }

    /// Ends a call with its response, or with `None` if it was lost.
    pub fn complete_call(&self, call: CallKey, response: Option<NodeResponse>) {
        let caller = self.lock().calls.remove(&call);
        if let Some((caller, response)) = caller.zip(response) {
            // The task may have been cancelled.
            drop(caller.send(response));
        }
    }

    fn call(&self, output: impl FnOnce(CallKey) -> Output) -> oneshot::Receiver<NodeResponse> {
        let call = CallKey {
            caller: self.node(),
            number: self.next_number(),
        };
        let (sender, response) = oneshot::channel();
        self.lock().calls.insert(call, sender);
        self.emit(output(call));
        response
    }

    async fn call_broker(self, to: NodeId, frame: Bytes) -> io::Result<Bytes> {
        let api = frames::api_of(&frame);
        let timeout = if api == ApiKey::ApiVersions {
            PROBE_TIMEOUT
        } else {
            CALL_TIMEOUT
        };
        let deadline = self.now() + timeout;
        let response = self.call(|call| Output::Request(call, to, NodeRequest::Kafka(frame), timeout));
        if let Ok(NodeResponse::Kafka(Some(response))) = response.await {
            return Ok(response);
        }
        if api == ApiKey::WriteTxnMarkers {
            self.mark(Mark::MarkerUnanswered);
        }
        let kind = if self.now() < deadline {
            ErrorKind::ConnectionRefused
        } else {
            ErrorKind::TimedOut
        };
        Err(kind.into())
    }

    async fn call_source(self, to: BrokerAddress, frame: Bytes) -> io::Result<Bytes> {
        let (response, latency) = {
            let state = &mut *self.lock();
            let source = state
                .source
                .as_ref()
                .expect("only a run with a mirror has a source");
            mirror_source::respond(&source.lock(), to.broker, frame, state.at.elapsed, &mut state.rng)
        };
        task::sleep(latency).await;
        response.ok_or_else(|| ErrorKind::ConnectionRefused.into())
    }

    async fn call_controller(self, method: &'static str, request: Vec<u8>) -> Option<Vec<u8>> {
        let active = controller::node(self.lock().active_controller?);
        let command = controller_api::decode_command(method, &request)?;
        let lineage = Box::new(self.lock().lineage.clone());
        let request = NodeRequest::Command(Box::new(command), Some(lineage));
        let response = self.call(|call| Output::Request(call, active, request, CALL_TIMEOUT));
        let Ok(NodeResponse::Command(result)) = response.await else {
            return None;
        };
        if matches!(&*result, Ok(controller_core::command::Reply::RemoteCommitted(accepted)) if accepted.contains(&false))
        {
            self.mark(Mark::RemoteCommitRejected);
        }
        Some(controller_api::encode_reply(*result))
    }

    async fn call_store(&self, request: &StoreRequest) -> Result<Outcome, object_store_client::StoreError> {
        let response = self.call(|call| Output::Store(call, store_call(request)));
        let result = match response.await {
            Ok(NodeResponse::Store(result)) => *result,
            _ => Err(StoreError::Failed),
        };
        result.map_err(|error| object_store_client::StoreError {
            kind: match error {
                StoreError::Throttled => StoreErrorKind::Throttled,
                StoreError::Failed => StoreErrorKind::Unavailable,
            },
            message: format!("{error:?}"),
        })
    }
}

/// The checkers get a copy of the metadata as an image.
fn store_call(request: &StoreRequest) -> StoreCall {
    if let StoreRequest::Put { key, parts } = request
        && let [file] = parts.as_slice()
        && let Ok(backup) = Backup::decode(file)
    {
        let image = Arc::new(backup.image().expect("a broker's backup must replay"));
        return StoreCall::CopyMetadata {
            key: key.clone(),
            image,
        };
    }
    StoreCall::Request(request.clone())
}

impl Network for Ports {
    fn exchange(&self, to: &BrokerAddress, request: Encoded) -> BoxFuture<'static, io::Result<Bytes>> {
        let frame = frames::flatten(request);
        if to.host == mirror_source::HOST {
            return self.clone().call_source(to.clone(), frame).boxed();
        }
        self.clone()
            .call_broker(NodeId::Broker(to.broker.0), frame)
            .boxed()
    }
}

impl CommandNetwork for Ports {
    fn send(
        &self,
        method: &'static str,
        request: Vec<u8>,
    ) -> BoxFuture<'static, Result<Vec<u8>, tonic::Status>> {
        let reply = self.clone().call_controller(method, request);
        reply
            .map(|reply| reply.ok_or_else(|| tonic::Status::unavailable("no response")))
            .boxed()
    }
}

impl ObjectStore for Ports {
    fn execute<'a>(
        &'a self,
        request: &'a StoreRequest,
    ) -> BoxFuture<'a, Result<Outcome, object_store_client::StoreError>> {
        self.call_store(request).boxed()
    }
}

impl std::fmt::Debug for Ports {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the ports of {:?}", self.incarnation)
    }
}
