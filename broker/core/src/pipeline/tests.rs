//! Tests of the request pipeline. Property tests are in `tests/properties.rs`.

use super::*;

const ONE: RequestId = RequestId(0);
const TWO: RequestId = RequestId(1);
const THREE: RequestId = RequestId(2);

fn pipelined() -> Pipeline {
    Pipeline::new(Pipelining::Produce(PipelineLimits {
        requests: 16,
        bytes: 1000,
    }))
}

fn arrive(pipeline: &mut Pipeline, kind: RequestKind) -> Vec<Effect> {
    pipeline.step(Event::Arrived { kind, bytes: 10 })
}

/// the second batch is appended while the first waits for replication, and responses stay in order.
#[test]
fn a_produce_overlaps_the_wait_of_the_one_before() {
    let mut pipeline = pipelined();
    assert_eq!(arrive(&mut pipeline, RequestKind::Produce), [Effect::Start(ONE)]);
    assert_eq!(
        arrive(&mut pipeline, RequestKind::Produce),
        [],
        "the first has not appended yet"
    );
    assert_eq!(pipeline.step(Event::Appended(ONE)), [Effect::Start(TWO)]);

    assert_eq!(
        pipeline.step(Event::Completed(TWO, RequestOutcome::Respond)),
        [],
        "the first gets its response first"
    );
    assert_eq!(
        pipeline.step(Event::Completed(ONE, RequestOutcome::Respond)),
        [Effect::Send(ONE), Effect::Send(TWO)]
    );
}

/// a Metadata request that follows a Produce request sees its effects.
#[test]
fn any_other_request_is_a_barrier() {
    let mut pipeline = pipelined();
    let _ = arrive(&mut pipeline, RequestKind::Produce);
    let _ = pipeline.step(Event::Appended(ONE));
    assert_eq!(arrive(&mut pipeline, RequestKind::Barrier), []);
    assert!(!pipeline.can_read_request(), "nothing is read behind a barrier");

    assert_eq!(
        pipeline.step(Event::Completed(ONE, RequestOutcome::Respond)),
        [Effect::Send(ONE)]
    );
    assert_eq!(
        pipeline.step(Event::Sent(ONE)),
        [Effect::Start(TWO)],
        "once the response is sent"
    );
    assert_eq!(
        pipeline.step(Event::Completed(TWO, RequestOutcome::Respond)),
        [Effect::Send(TWO)]
    );
    assert!(!pipeline.can_read_request());
    assert_eq!(pipeline.step(Event::Sent(TWO)), []);
    assert!(pipeline.can_read_request());
}

#[test]
fn reading_stops_at_either_limit_and_resumes_below_it() {
    let mut pipeline = Pipeline::new(Pipelining::Produce(PipelineLimits {
        requests: 2,
        bytes: 1000,
    }));
    let _ = arrive(&mut pipeline, RequestKind::Produce);
    assert!(pipeline.can_read_request());
    let _ = arrive(&mut pipeline, RequestKind::Produce);
    assert!(!pipeline.can_read_request(), "two are pending");
    let _ = pipeline.step(Event::Completed(ONE, RequestOutcome::NoResponse));
    assert!(pipeline.can_read_request());

    let mut pipeline = pipelined();
    let _ = pipeline.step(Event::Arrived {
        kind: RequestKind::Produce,
        bytes: 5000,
    });
    assert!(
        !pipeline.can_read_request(),
        "one may be as large as it likes, but then alone"
    );
}

/// F-39: an error with acks=0 closes the connection after earlier responses are sent.
#[test]
fn a_close_waits_until_earlier_responses_are_sent() {
    let mut pipeline = pipelined();
    let _ = arrive(&mut pipeline, RequestKind::Produce);
    let _ = pipeline.step(Event::Appended(ONE));
    let _ = arrive(&mut pipeline, RequestKind::Produce);
    assert_eq!(pipeline.step(Event::Completed(TWO, RequestOutcome::Close)), []);
    assert_eq!(
        arrive(&mut pipeline, RequestKind::Produce),
        [],
        "nothing starts behind it"
    );
    assert!(!pipeline.can_read_request());

    assert_eq!(
        pipeline.step(Event::Completed(ONE, RequestOutcome::Respond)),
        [Effect::Send(ONE)]
    );
    assert_eq!(pipeline.step(Event::Sent(ONE)), [Effect::Close]);
    assert_eq!(
        pipeline.step(Event::Sent(THREE)),
        [],
        "a closed connection does nothing"
    );
}

/// F-39: a successful acks=0 request gets no response and blocks no other request.
#[test]
fn a_request_without_a_response_does_not_block_the_next() {
    let mut pipeline = pipelined();
    let _ = arrive(&mut pipeline, RequestKind::Produce);
    let _ = arrive(&mut pipeline, RequestKind::Barrier);
    assert_eq!(
        pipeline.step(Event::Completed(ONE, RequestOutcome::NoResponse)),
        [Effect::Start(TWO)]
    );
}

/// without pipelining, the order is Kafka's.
#[test]
fn without_pipelining_nothing_is_read_until_the_response_is_sent() {
    let mut pipeline = Pipeline::new(Pipelining::None);
    assert_eq!(arrive(&mut pipeline, RequestKind::Produce), [Effect::Start(ONE)]);
    assert!(!pipeline.can_read_request());
    assert_eq!(pipeline.step(Event::Appended(ONE)), []);
    assert_eq!(
        pipeline.step(Event::Completed(ONE, RequestOutcome::Respond)),
        [Effect::Send(ONE)]
    );
    assert!(
        !pipeline.can_read_request(),
        "muted until it is sent, throttling included"
    );
    let _ = pipeline.step(Event::Sent(ONE));
    assert!(pipeline.can_read_request());
}
