//! Applies [`broker_core::producer_ids`]: assigns producer IDs and requests the next block from the controller.
//!
//! This module must not make a client wait for the controller.

use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::{ControllerClient, forwarding};
use broker_core::producer_ids::{Effect, NoProducerIdAvailable, ProducerIdManager, ProducerIdsBlock};
use grpc::v1;
use host::Clock;
use ids::{BrokerEpoch, BrokerId, Moment, ProducerId};
use metadata::image::Image;
use parking_lot::Mutex;
use tracing::warn;

const ALLOCATE_TIMEOUT: Duration = Duration::from_secs(10);

/// This broker's supply of producer IDs.
#[doc(alias = "ProducerIdManager")]
pub struct ProducerIdPool {
    ids: Mutex<ProducerIdManager>,
    registration: Mutex<Option<(BrokerId, BrokerEpoch)>>,
    controllers: Arc<ControllerClient>,
    clock: Arc<dyn Clock>,
}

impl ProducerIdPool {
    /// Creates an empty pool.
    pub fn new(controllers: Arc<ControllerClient>, clock: Arc<dyn Clock>) -> Arc<ProducerIdPool> {
        Arc::new(ProducerIdPool {
            ids: Mutex::default(),
            registration: Mutex::default(),
            controllers,
            clock,
        })
    }

    /// Records the registration, which allows the pool to request blocks.
    pub fn on_registered(self: &Arc<Self>, broker: BrokerId, epoch: BrokerEpoch) {
        *self.registration.lock() = Some((broker, epoch));
        let effect = self.ids.lock().maybe_request_block(self.now());
        self.apply_effect(effect);
    }

    /// Replaces the blocks early if a mirror has moved the allocation, so that no client has to retry.
    pub fn on_image(self: &Arc<Self>, image: &Image) {
        let effect = {
            let mut ids = self.ids.lock();
            ids.on_next_unallocated(image.next_producer_id);
            ids.maybe_request_block(self.now())
        };
        self.apply_effect(effect);
    }

    /// Returns the next ID.
    ///
    /// # Errors
    /// [`NoProducerIdAvailable`] until a block has arrived.
    pub fn take(self: &Arc<Self>, image: &Image) -> Result<ProducerId, NoProducerIdAvailable> {
        let (taken, effect) = {
            let mut ids = self.ids.lock();
            ids.on_next_unallocated(image.next_producer_id);
            ids.generate(self.now())
        };
        self.apply_effect(effect);
        taken
    }

    fn now(&self) -> Moment {
        self.clock.now()
    }

    fn apply_effect(self: &Arc<Self>, effect: Option<Effect>) {
        let Some(Effect::RequestBlock) = effect else {
            return;
        };
        let pool = Arc::clone(self);
        task::detach(async move { pool.request_block().await });
    }

    async fn request_block(&self) {
        let registration = *self.registration.lock();
        let Some((broker, epoch)) = registration else {
            self.ids.lock().on_request_failed(self.now());
            return;
        };
        let command = v1::AllocateProducerIdsRequest {
            broker: broker.0,
            broker_epoch: epoch.0,
            lineage: self.controllers.current_lineage(),
        };
        let response = forwarding::forward(&self.controllers, command, ALLOCATE_TIMEOUT).await;
        let now = self.now();
        match response {
            Ok(reply) => match reply.refusal {
                None => self.ids.lock().on_block_allocated(
                    ProducerIdsBlock {
                        first: ProducerId(reply.first),
                        count: reply.count,
                    },
                    now,
                ),
                Some(refusal) => {
                    warn!(why = %refusal.message, "cannot allocate a block of producer IDs");
                    self.ids.lock().on_request_failed(now);
                }
            },
            Err(error) => {
                warn!(%error, "cannot allocate a block of producer IDs");
                self.ids.lock().on_request_failed(now);
            }
        }
    }
}
