//! Record batches in all codecs, read as a stream and as a whole, and rewritten as the log cleaner does.

use bytes::Bytes;
use wire::batch::{self, Batch, BatchBuilder, BatchError, BatchRewriter, EndTxnMarker};
use wire::codec::Codec;

/// The limit for decompressed records.
const BUDGET: usize = 256 << 10;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for codec in (0..).map_while(Codec::from_id) {
        for count in [1, 20] {
            let mut builder = BatchBuilder::new(codec);
            for timestamp in 0..count {
                builder.append(
                    timestamp,
                    Some(b"key"),
                    Some(b"value"),
                    &[(b"a", Some(b"b")), (b"c", None)],
                );
                builder.append(timestamp, None, None, &[]);
            }
            seeds.push(builder.build().to_vec());
        }
    }
    let mut marker = BatchBuilder::new(Codec::None).transactional().control();
    marker.append(1, Some(&[0, 0, 0, 1]), Some(&[0; 6]), &[]);
    seeds.push(marker.build().to_vec());
    seeds
}

pub(super) fn parse(input: &[u8]) -> bool {
    let _ = Batch::parse(&Bytes::copy_from_slice(input)).map(|batch| batch.check());
    if input.len() < batch::HEADER_SIZE {
        return false;
    }
    // The fuzzer would hardly ever find the right length and checksum.
    let mut bytes = input.to_vec();
    let length = u32::try_from(bytes.len() - 12).expect("a short input");
    bytes[8..12].copy_from_slice(&length.to_be_bytes());
    batch::update_checksum(&mut bytes);
    let Ok(batch) = Batch::parse(&bytes.into()) else {
        return false;
    };
    let _ = EndTxnMarker::from_batch(&batch);
    if let Ok(body) = batch.body(BUDGET) {
        for record in batch.records(&body).map_while(Result::ok) {
            record.headers.for_each(drop);
        }
    }
    if let Ok(mut stream) = batch.stream(BUDGET) {
        while let Some(Ok(_)) = stream.next_summary() {}
    }
    rewrite(&batch).is_ok()
}

fn rewrite(batch: &Batch) -> Result<(), BatchError> {
    let mut rewriter = BatchRewriter::new(&batch.header, None).with_delete_horizon(1_700_000_000_000);
    let mut stream = batch.stream(BUDGET)?;
    while let Some(record) = stream.next_with_bytes() {
        let (record, stored) = record?;
        rewriter.retain(&record, stored);
    }
    drop(rewriter.finish());
    Ok(())
}
