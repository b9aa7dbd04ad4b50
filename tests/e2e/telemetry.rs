//! The limits of client telemetry, and `millrace clients`.

use tests::cluster::broker;
use tests::fixtures::session::run;
use tests::raw::Connection;
use tests::scenarios::transactions::brokers;
use tests::telemetry::{gauges, push_as_new_instance, wait_for_series};
use wire::ErrorCode;
use wire::codec::Codec;

#[test]
fn pushes_are_limited_in_size_and_series() {
    let cluster = brokers(1)
        .set("telemetry.max.bytes", 1_000)
        .set("telemetry.max.series", 7)
        .start()
        .unwrap();
    run(
        &cluster,
        "config set client-metrics:some metrics=app. match=client_id=tests",
    )
    .success();
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let mut push = |codec, payload: &[u8]| push_as_new_instance(&mut connection, codec, payload).unwrap();
    let large = gauges(["app.".to_owned() + &"x".repeat(1_000)]);
    assert_eq!(
        [push(Codec::None, &large), push(Codec::Zstd, &large)],
        [ErrorCode::TELEMETRY_TOO_LARGE; 2]
    );
    assert_eq!(push(Codec::Gzip, b"no protobuf"), ErrorCode::INVALID_RECORD);
    for codec in Codec::ALL {
        assert_eq!(
            push(codec, &gauges(["app.a", "app.b", "other"].map(str::to_owned))),
            ErrorCode::NONE
        );
    }
    for line in [
        "telemetry_clients 5",
        "telemetry_series 7",
        "telemetry_series_dropped 3",
    ] {
        wait_for_series(&cluster, &[line]).unwrap();
    }
    let mut unmatched = connection.with_client_id("other");
    assert!(push_as_new_instance(&mut unmatched, Codec::None, &[]).is_err());
}
