//! Carries out [`broker_core::producer_ids`]: hands ids out, and asks the controller for the next block.
//!
//! Must not: wait for a controller while a client waits.

use std::sync::Arc;
use std::time::Duration;

use broker_core::producer_ids::{Effect, NoProducerIdAvailable, ProducerIdManager, ProducerIdsBlock};
use host::Clock;
use ids::{BrokerEpoch, BrokerId, Moment, ProducerId};
use millrace_proto::v1;
use parking_lot::Mutex;
use tracing::warn;

use crate::controllers::Controllers;
use crate::controllers::admin;

/// How long one question may take.
const QUESTION_TIMEOUT: Duration = Duration::from_secs(10);

/// The producer ids of this broker.
pub struct ProducerIdShelf {
    ids: Mutex<ProducerIdManager>,
    registration: Mutex<Option<(BrokerId, BrokerEpoch)>>,
    controllers: Arc<Controllers>,
    clock: Arc<dyn Clock>,
}

impl ProducerIdShelf {
    /// An empty shelf.
    pub fn new(controllers: Arc<Controllers>, clock: Arc<dyn Clock>) -> Arc<ProducerIdShelf> {
        Arc::new(ProducerIdShelf {
            ids: Mutex::default(),
            registration: Mutex::default(),
            controllers,
            clock,
        })
    }

    /// This incarnation may ask from now on.
    pub fn registered(self: &Arc<Self>, broker: BrokerId, epoch: BrokerEpoch) {
        *self.registration.lock() = Some((broker, epoch));
        let effect = self.ids.lock().maybe_request_block(self.now());
        self.carry_out(effect);
    }

    /// The next id.
    ///
    /// # Errors
    /// [`NoProducerIdAvailable`] until a block has come.
    pub fn take(self: &Arc<Self>) -> Result<ProducerId, NoProducerIdAvailable> {
        let (taken, effect) = self.ids.lock().generate(self.now());
        self.carry_out(effect);
        taken
    }

    fn now(&self) -> Moment {
        self.clock.now()
    }

    fn carry_out(self: &Arc<Self>, effect: Option<Effect>) {
        let Some(Effect::RequestBlock) = effect else {
            return;
        };
        let shelf = Arc::clone(self);
        tokio::spawn(async move { shelf.ask().await });
    }

    async fn ask(&self) {
        let registration = *self.registration.lock();
        let Some((broker, epoch)) = registration else {
            self.ids.lock().on_request_failed(self.now());
            return;
        };
        let command = v1::AllocateProducerIdsRequest {
            broker: broker.0,
            broker_epoch: epoch.0,
        };
        let answered = admin::forward(&self.controllers, command, QUESTION_TIMEOUT).await;
        let now = self.now();
        match answered {
            Ok(reply) => match reply.refusal {
                None => self.ids.lock().on_block_allocated(
                    ProducerIdsBlock {
                        first: ProducerId(reply.first),
                        count: reply.count,
                    },
                    now,
                ),
                Some(refusal) => {
                    warn!(why = %refusal.message, "no block of producer ids");
                    self.ids.lock().on_request_failed(now);
                }
            },
            Err(error) => {
                warn!(%error, "no block of producer ids");
                self.ids.lock().on_request_failed(now);
            }
        }
    }
}
