//! A broker that keeps a session with the controllers and has no logs.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures::SinkExt;
use grpc::v1::session_client::SessionClient;
use grpc::v1::{self, broker_says, controller_says};
use ids::Uuid;

/// Twenty times as frequent as a real broker's, to see every pause.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);

/// The settings and the state of one such broker.
#[derive(Default)]
pub struct FakeBroker {
    pub rack: Option<String>,
    pub epoch: AtomicI64,
    pub wants_fence: AtomicBool,
    pub unfenced: AtomicBool,
    pub heartbeats: AtomicU64,
    pub slowest_ms: AtomicU64,
}

impl FakeBroker {
    /// Keeps a session with whichever controller is active.
    pub async fn run(self: Arc<Self>, broker: i32, controllers: Vec<String>) {
        let mut attempts = tokio::time::interval(HEARTBEAT_INTERVAL);
        for address in controllers.iter().cycle() {
            attempts.tick().await;
            drop(self.session(broker, address).await);
        }
    }

    async fn session(&self, broker: i32, address: &str) -> Result<()> {
        let (mut outbound_tx, outbound) = futures::channel::mpsc::channel(4);
        let mut inbound = SessionClient::connect(format!("http://{address}"))
            .await?
            .open(outbound)
            .await?
            .into_inner();
        let mut call = async |request| {
            outbound_tx.send(v1::BrokerSays { says: Some(request) }).await?;
            inbound
                .message()
                .await?
                .and_then(|message| message.says)
                .context("the end")
        };
        let controller_says::Says::Registered(v1::Registered { epoch, .. }) =
            call(registration(broker, self.rack.clone())).await?
        else {
            bail!("it is not active");
        };
        self.epoch.store(epoch, Relaxed);
        let mut ticks = tokio::time::interval(HEARTBEAT_INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let (want_fence, sent_at) = (self.wants_fence.load(Relaxed), Instant::now());
            let heartbeat = v1::Heartbeat {
                broker,
                epoch,
                applied_end: i64::MAX,
                want_fence,
                ..Default::default()
            };
            let controller_says::Says::Heartbeat(response) =
                call(broker_says::Says::Heartbeat(heartbeat)).await?
            else {
                bail!("it is not active any more");
            };
            // A fence request waits for its elections, which are measured separately.
            if !want_fence {
                self.slowest_ms
                    .fetch_max(sent_at.elapsed().as_millis().try_into()?, Relaxed);
            }
            self.heartbeats.fetch_add(1, Relaxed);
            self.unfenced.store(!response.is_fenced, Relaxed);
        }
    }
}

/// Returns the ID of a broker's only log directory.
pub fn directory(broker: i32) -> String {
    id(1_000 + broker)
}

fn id(low: i32) -> String {
    Uuid::from_random_bits((1 << 100) + u128::from(low.cast_unsigned())).to_string()
}

fn registration(broker: i32, rack: Option<String>) -> broker_says::Says {
    let features = metadata::feature::supported_features().into_iter();
    broker_says::Says::Register(v1::Register {
        broker,
        incarnation: id(broker),
        endpoints: vec![v1::BrokerEndpoint {
            listener: "PLAINTEXT".into(),
            host: "localhost".into(),
            port: 9092,
            security: 0,
        }],
        features: features
            .map(|(name, range)| v1::FeatureRange {
                name,
                min: range.min.into(),
                max: range.max.into(),
            })
            .collect(),
        directories: vec![directory(broker)],
        rack,
        ..Default::default()
    })
}
