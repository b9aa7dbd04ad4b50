//! APIs for producer IDs and transactions.

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod describe_producers;
mod describe_transactions;
mod end_txn;
mod init_producer_id;
mod list_transactions;
mod local;
pub mod transaction;
mod write_txn_markers;

use broker_requests::dispatch::HandlerTable;
use wire::ApiKey;

/// The APIs of this crate.
#[rustfmt::skip] // One line each.
pub static HANDLERS: HandlerTable<()> = &[
    (ApiKey::InitProducerId, |raw, _| raw.run_async(init_producer_id::handle)),
    (ApiKey::AddPartitionsToTxn, |raw, _| raw.run_async(add_partitions_to_txn::handle)),
    (ApiKey::AddOffsetsToTxn, |raw, _| raw.run_async(add_offsets_to_txn::handle)),
    (ApiKey::EndTxn, |raw, _| raw.run_async(end_txn::handle)),
    (ApiKey::WriteTxnMarkers, |raw, _| raw.run_async(write_txn_markers::handle)),
    (ApiKey::DescribeProducers, |raw, _| raw.run_async(describe_producers::handle)),
    (ApiKey::DescribeTransactions, |raw, _| raw.run_async(describe_transactions::handle)),
    (ApiKey::ListTransactions, |raw, _| raw.run_async(list_transactions::handle)),
];
