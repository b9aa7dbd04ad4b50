//! Tests of the partition log through its public interface. `memory` and `mutants` change the whole process, so they are
//! programs of their own.

mod append;
mod compaction;
mod damage;
mod damaged_headers;
mod dir;
mod duplicates;
mod empty_logs;
mod exhaustion;
mod failed_sync;
mod interrupted_recovery;
mod journal;
mod kafka_files;
mod kept_records;
mod mirror;
mod page_cache;
mod producers;
mod readers;
mod recent_appends;
mod recovery;
mod repair;
mod roll;
mod sequences;
mod support;
mod sync_order;
mod tiering;
mod timestamps;
mod transactions;
mod truncation;
mod validate;
mod verification;
