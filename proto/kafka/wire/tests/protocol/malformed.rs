//! Malformed messages are rejected without a panic and with memory proportional to their size.

use bytes::Bytes;
use proptest::prelude::*;
use wire::{ApiVersion, DecodeReason, Message, Reader, RequestHeader};

use crate::counting_allocator::measure_peak;
use crate::rng::Rng;
use crate::samples;
use crate::schema::Api;

/// Messages per API, version and direction.
const SAMPLES: u64 = 12;

/// Maximum memory per input byte. A struct of a few empty fields is far larger in memory than on the wire.
const COST_MAX: usize = 160;
/// Memory allowed for empty input, for example to build the error.
const COST_BASE: usize = 4096;

/// Invalid lengths, in both the classic and the compact encoding.
const BAD_LENGTHS: [&[u8]; 8] = [
    &[0x7f, 0xff, 0xff, 0xff],
    &[0x80, 0, 0, 0],
    &[0xff, 0xff, 0xff, 0xff],
    &[0xff, 0xff, 0xff, 0xff, 0x0f],
    &[0xff, 0xff, 0xff, 0xff, 0x07],
    &[0xff, 0xff, 0xff, 0xff, 0xff, 0x7f],
    &[0, 0, 0xff, 0xff],
    &[0x7f, 0xff],
];

/// Outcomes of the decoding attempts.
#[derive(Default)]
struct DecodeCounts {
    decoded: usize,
    rejected: usize,
}

impl DecodeCounts {
    fn try_decode<M: Message>(&mut self, version: i16, bytes: Vec<u8>) {
        let size = bytes.len();
        let mut reader = Reader::new(Bytes::from(bytes));
        let (result, peak) = measure_peak(|| M::decode(ApiVersion(version), &mut reader));
        let most = COST_BASE + COST_MAX * size;
        assert!(
            peak <= most,
            "{} v{version}: {peak} bytes of memory for {size} bytes",
            M::NAME
        );
        match result {
            Ok(_) => self.decoded += 1,
            Err(_) => self.rejected += 1,
        }
    }

    /// Decodes valid messages after corrupting them in several ways.
    fn decode_corrupted<M: Message>(&mut self, message: &crate::schema::Message) {
        for version in message.versions.first..=message.versions.last {
            for seed in 0..SAMPLES {
                let mut rng = Rng::new(seed ^ 0xbad);
                let valid = samples::body(message, version, &mut rng);
                self.try_decode::<M>(version, valid[..rng.below(valid.len() + 1)].to_vec());
                self.try_decode::<M>(version, flipped(&valid, &mut rng));
                self.try_decode::<M>(version, with_bad_length(&valid, &mut rng));
                let size = rng.below(200);
                self.try_decode::<M>(version, rng.bytes(size));
                let size = rng.below(3000);
                self.try_decode::<M>(version, vec![rng.below(4) as u8; size]);
            }
        }
    }
}

fn flipped(valid: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut bytes = valid.to_vec();
    for _ in 0..1 + rng.below(3) {
        if !bytes.is_empty() {
            let at = rng.below(bytes.len());
            bytes[at] ^= 1 << rng.below(8);
        }
    }
    bytes
}

fn with_bad_length(valid: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut bytes = valid.to_vec();
    let at = rng.below(bytes.len() + 1);
    let bad_length = BAD_LENGTHS[rng.below(BAD_LENGTHS.len())];
    let end = (at + bad_length.len()).min(bytes.len());
    bytes.splice(at..end, bad_length.iter().copied());
    bytes
}

fn decode_all_corrupted(apis: &[Api], counts: &mut DecodeCounts) {
    let find = |name: &str| apis.iter().find(|api| api.name == name).unwrap();
    macro_rules! damage {
        ($name:ident, $request:path, $response:path) => {
            counts.decode_corrupted::<$request>(&find(stringify!($name)).request);
            counts.decode_corrupted::<$response>(&find(stringify!($name)).response);
        };
    }
    wire::for_each_api!(damage);
}

#[test]
fn corrupt_messages_do_not_panic_and_use_bounded_memory() {
    let mut counts = DecodeCounts::default();
    decode_all_corrupted(&crate::schemas::apis(), &mut counts);
    assert!(
        counts.decoded > 2_000,
        "only {} of the damaged messages could still be read",
        counts.decoded
    );
    assert!(counts.rejected > 10_000, "only {} were rejected", counts.rejected);
}

/// Decodes the API and version that the header names, as a broker would.
fn receive(frame: Bytes) {
    let mut reader = Reader::new(frame);
    let Ok(header) = RequestHeader::decode(&mut reader) else {
        return;
    };
    let before = reader;
    macro_rules! decode {
        ($name:ident, $request:path, $response:path) => {
            if header.api_key == wire::ApiKey::$name {
                let _ = <$request>::decode(header.api_version, &mut before.clone());
                let _ = <$response>::decode(header.api_version, &mut before.clone());
            }
        };
    }
    wire::for_each_api!(decode);
}

proptest! {
    #[test]
    fn decoders_never_panic(
        key in 0u8..96,
        version in 0u8..20,
        rest in proptest::collection::vec(any::<u8>(), 0..300),
    ) {
        let mut frame = vec![0, key, 0, version, 0, 0, 0, 1, 0xff, 0xff, 0];
        frame.extend(rest);
        let size = frame.len();
        let ((), peak) = measure_peak(|| receive(Bytes::from(frame)));
        prop_assert!(peak <= COST_BASE + COST_MAX * size, "{peak} bytes of memory for {size}");
    }

    #[test]
    fn header_decoder_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
        let _ = RequestHeader::decode(&mut Reader::new(Bytes::from(bytes)));
    }
}

#[test]
fn huge_array_counts_are_rejected_without_allocating() {
    // An array of 2^31 - 1 elements in Metadata v1, Fetch v4 and Produce v9.
    let mut counts = DecodeCounts::default();
    counts.try_decode::<wire::messages::MetadataRequest>(1, vec![0x7f, 0xff, 0xff, 0xff]);
    let mut fetch = vec![0; 17];
    fetch.extend([0x7f, 0xff, 0xff, 0xff]);
    counts.try_decode::<wire::messages::FetchRequest>(4, fetch);
    let produce = vec![0, 0, 1, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x07];
    counts.try_decode::<wire::messages::ProduceRequest>(9, produce);
    assert_eq!((counts.decoded, counts.rejected), (0, 3));
}

#[test]
fn frame_of_empty_elements_is_rejected_by_the_memory_budget() {
    // Four million topics without a name, 2 bytes each on the wire and some twenty times that in memory.
    let count = 4 << 20;
    let mut bytes = (count as u32).to_be_bytes().to_vec();
    bytes.resize(bytes.len() + 2 * count, 0);
    let mut reader = Reader::new(Bytes::from(bytes));

    let (result, peak) = measure_peak(|| wire::messages::MetadataRequest::decode(ApiVersion(0), &mut reader));

    assert!(matches!(
        result.unwrap_err().reason,
        DecodeReason::OverBudget { .. }
    ));
    assert!(peak < COST_BASE, "{peak}");
}
