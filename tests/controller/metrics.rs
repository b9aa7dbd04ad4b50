//! Controller metrics and health probes.

use crate::support::{Controllers, eventually};

/// Returns the response body if the response has this status.
async fn http_get(port: u16, path: &str, status: u16) -> Option<String> {
    let response = net::http::get(("127.0.0.1", port), path, std::time::Duration::from_mins(1)).await;
    let (found, body) = response.ok()?;
    (found == status).then_some(body)
}

fn value(text: &str, series: &str) -> Option<f64> {
    let mut lines = text.lines();
    lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
}

#[tokio::test]
async fn one_controller_is_active_and_all_are_ready_while_there_is_a_quorum() {
    let mut controllers = Controllers::start(3);
    let active = controllers.active().await;
    controllers.register(7).await;

    let mut sum = 0.0;
    for index in 0..3 {
        let port = controllers.metrics_port(index).await;
        eventually("it is ready", async || http_get(port, "/readyz", 200).await).await;
        let text = eventually("it has seen the broker", async || {
            let text = http_get(port, "/metrics", 200).await?;
            let fenced = value(&text, "kafka_controller_kafkacontroller_fencedbrokercount");
            (fenced == Some(1.0)).then_some(text)
        })
        .await;
        assert_eq!(
            value(&text, "kafka_server_raft_metrics_number_of_voters"),
            Some(3.0)
        );
        assert_eq!(
            value(&text, "kafka_controller_kafkacontroller_globalpartitioncount"),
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
    let port = controllers.metrics_port(left).await;
    let reason = eventually("it is not ready", async || http_get(port, "/readyz", 503).await).await;
    assert!(
        reason.contains("no leader is known")
            || reason.contains("nothing has been committed")
            || reason.contains("not caught up"),
        "{reason}"
    );
    eventually("it is alive", async || http_get(port, "/livez", 200).await).await;
}
