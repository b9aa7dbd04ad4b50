//! Proxies that count the error codes in the responses to producers. They see the errors that a client retries by itself, and
//! see them in the same way on Millrace and on Apache Kafka.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use anyhow::{Context, Result};
use harness::cluster::version_proxy::pump;
use harness::cluster::{Cluster, NodeId, ports};
use harness::raw::bytes::Reader;
use parking_lot::Mutex;
use wire::messages::add_partitions_to_txn::AddPartitionsToTxnRequest;
use wire::messages::end_txn::EndTxnRequest;
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::produce::ProduceRequest;
use wire::{ApiVersion, ErrorCode, Request, frame};

/// One result in a response.
pub struct Response {
    pub client_id: String,
    pub broker: NodeId,
    /// Set for the results of Produce requests.
    pub partition: Option<i32>,
    /// `NONE` for a success.
    pub code: ErrorCode,
}

/// The results that have passed the proxies.
pub type Responses = Arc<Mutex<Vec<Response>>>;

/// Makes each broker, which must not have started yet, advertise a proxy. The proxies run until this process exits.
pub fn advertise(cluster: &Cluster) -> Result<Responses> {
    let responses = Responses::default();
    for id in cluster.brokers() {
        let address = format!("127.0.0.1:{}", ports::free()?);
        let listener = TcpListener::bind(&address)?;
        cluster.configure(id, &[("advertised.listeners", &format!("PLAINTEXT://{address}"))])?;
        let (target, responses) = (cluster.address(id)?, Arc::clone(&responses));
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                // If the broker is down, close the client's connection.
                let _ =
                    TcpStream::connect(&target).and_then(|broker| connect(client, broker, id, &responses));
            }
        });
    }
    Ok(responses)
}

fn connect(client: TcpStream, broker: TcpStream, id: NodeId, responses: &Responses) -> std::io::Result<()> {
    client.set_nodelay(true)?;
    broker.set_nodelay(true)?;
    let pending = Arc::new(Mutex::new(BTreeMap::new()));
    let noted = Arc::clone(&pending);
    pump(client.try_clone()?, broker.try_clone()?, move |request| {
        let mut header = Reader::new(&request[4..]);
        let (api, version, correlation) = (header.i16()?, header.i16()?, header.i32()?);
        let client_id = header.nullable_string()?.unwrap_or_default();
        noted
            .lock()
            .insert(correlation, (api, ApiVersion(version), client_id));
        Ok(request)
    });
    let responses = Arc::clone(responses);
    pump(broker, client, move |response| {
        let correlation = Reader::new(&response[4..]).i32()?;
        let (api, version, client_id) = pending.lock().remove(&correlation).context("no such request")?;
        for (partition, code) in error_codes(api, version, &response[4..])? {
            responses.lock().push(Response {
                client_id: client_id.clone(),
                broker: id,
                partition,
                code,
            });
        }
        Ok(response)
    });
    Ok(())
}

fn error_codes(api: i16, version: ApiVersion, response: &[u8]) -> Result<Vec<(Option<i32>, ErrorCode)>> {
    Ok(match api {
        0 => {
            let topics = parse::<ProduceRequest>(version, response)?.responses.into_iter();
            let partitions = topics.flat_map(|topic| topic.partition_responses);
            partitions
                .map(|partition| (Some(partition.index), partition.error_code))
                .collect()
        }
        22 => vec![(
            None,
            parse::<InitProducerIdRequest>(version, response)?.error_code,
        )],
        24 => {
            let added = parse::<AddPartitionsToTxnRequest>(version, response)?;
            let topics = added.results_by_topic_v3_and_below.into_iter();
            let partitions = topics.flat_map(|topic| topic.results_by_partition);
            partitions
                .map(|partition| (None, partition.partition_error_code))
                .collect()
        }
        26 => vec![(None, parse::<EndTxnRequest>(version, response)?.error_code)],
        _ => Vec::new(),
    })
}

fn parse<R: Request>(version: ApiVersion, response: &[u8]) -> Result<R::Response> {
    Ok(frame::parse_response::<R>(version, response.to_vec().into())?.1)
}
