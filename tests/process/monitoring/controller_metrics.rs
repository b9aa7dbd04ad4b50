//! Controller metrics and health probes.
#![cfg(feature = "ci")]

use harness::controllers::{Controllers, eventually};
use harness::http_probe::{self, value};

/// Returns the response body if the response has this status.
fn http_get(address: &str, path: &str, status: u16) -> Option<String> {
    let response = http_probe::get(address, path).ok()?;
    (response.status == status).then_some(response.body)
}

#[tokio::test]
async fn one_controller_is_active_and_all_are_ready_while_there_is_a_quorum() {
    let mut controllers = Controllers::start(3);
    let active = controllers.active().await;
    controllers.register(7).await;

    let mut sum = 0.0;
    for index in 0..3 {
        let address = controllers.metrics_address(index);
        eventually("it is ready", async || http_get(&address, "/readyz", 200)).await;
        let text = eventually("it has seen the broker", async || {
            let text = http_get(&address, "/metrics", 200)?;
            let fenced = value(&text, "kafka_controller_kafkacontroller_fencedbrokercount").ok();
            (fenced == Some(1.0)).then_some(text)
        })
        .await;
        assert_eq!(
            value(&text, "kafka_server_raft_metrics_number_of_voters").ok(),
            Some(3.0)
        );
        assert_eq!(
            value(&text, "kafka_controller_kafkacontroller_globalpartitioncount").ok(),
            Some(0.0)
        );
        sum += value(&text, "kafka_controller_kafkacontroller_activecontrollercount").unwrap();
    }
    assert!((0.9..1.1).contains(&sum), "one is active, not {sum}");

    // Without a majority nothing commits, and the remaining controller reports not ready.
    let left = (0..3).find(|index| *index != active).unwrap();
    (0..3)
        .filter(|index| *index != left)
        .for_each(|index| controllers.kill(index));
    let address = controllers.metrics_address(left);
    let reason = eventually("it is not ready", async || http_get(&address, "/readyz", 503)).await;
    assert!(
        reason.contains("no leader is known")
            || reason.contains("nothing has been committed")
            || reason.contains("not caught up"),
        "{reason}"
    );
    eventually("it is alive", async || http_get(&address, "/livez", 200)).await;
}
