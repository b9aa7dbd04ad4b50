//! The offset map: the newest offset of each key, in bounded memory (L-37).
//!
//! A key is identified by 96 bits of its SipHash, with a random secret for each pass, so that a client cannot craft
//! colliding keys. This module must not use more memory than its limit, or than its keys need.

use siphasher::sip128::SipHasher13;

use ids::Offset;

/// The size of a slot plus its entry in [`LatestOffsets::offsets`].
const SLOT_BYTES: u64 = 16 + 4;
/// With fewer slots, a pass would hardly make progress.
const MIN_SLOTS: usize = 64;
/// The initial table size. A table that fits in the CPU caches is several times faster.
const INITIAL_SLOTS: usize = 4096;
const GROWTH_FACTOR: usize = 4;

/// The size limits of the offset map for one pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetMapSize {
    /// Bytes of memory (`log.cleaner.dedupe.buffer.size`, shared among the threads).
    pub size_bytes: u64,
    /// The maximum percentage of used slots (`log.cleaner.io.buffer.load.factor`).
    pub load_percent: u8,
}

/// The 96-bit hash of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyHash(u64, u32);

#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    high: u64,
    low: u32,
    /// The offset relative to the first offset, plus one. 0 marks a free slot.
    relative_offset: u32,
}

/// The map has no space for this key, or cannot represent this offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MapFull;

/// The newest offset of each key seen so far.
#[doc(alias = "SkimpyOffsetMap")]
pub(super) struct OffsetMap {
    hasher: SipHasher13,
    slots: Vec<Slot>,
    /// The maximum number of slots allocated at any time.
    max_slots: usize,
    load_percent: usize,
    count: usize,
    first_offset: Option<Offset>,
}

impl OffsetMap {
    pub(super) fn new(map_size: OffsetMapSize, secret: [u8; 16]) -> OffsetMap {
        let max_slots = usize::try_from(map_size.size_bytes / SLOT_BYTES).unwrap_or(usize::MAX);
        let max_slots = max_slots.max(MIN_SLOTS);
        let slots = if max_slots < INITIAL_SLOTS * GROWTH_FACTOR * GROWTH_FACTOR {
            max_slots
        } else {
            INITIAL_SLOTS
        };
        OffsetMap {
            hasher: SipHasher13::new_with_key(&secret),
            slots: vec![Slot::default(); slots],
            max_slots,
            load_percent: usize::from(map_size.load_percent.clamp(5, 95)),
            count: 0,
            first_offset: None,
        }
    }

    pub(super) fn hash_key(&self, key: &[u8]) -> KeyHash {
        let hash = self.hasher.hash(key);
        #[cfg(feature = "mutants")]
        if crate::mutants::keys_taken_for_one() {
            return KeyHash(hash.h1 & (7 << 61), 0);
        }
        KeyHash(hash.h1, hash.h2 as u32)
    }

    /// Records a key at `offset`, which must not be below any earlier offset.
    pub(super) fn put(&mut self, key: KeyHash, offset: Offset) -> Result<(), MapFull> {
        let first = *self.first_offset.get_or_insert(offset);
        let relative_offset = u32::try_from(offset.0 - first.0 + 1).map_err(|_| MapFull)?;
        let mut index = find_slot(&self.slots, key);
        if self.slots[index].relative_offset == 0 {
            if self.is_overloaded() {
                self.grow()?;
                index = find_slot(&self.slots, key);
            }
            self.count += 1;
        }
        let KeyHash(high, low) = key;
        self.slots[index] = Slot {
            high,
            low,
            relative_offset,
        };
        Ok(())
    }

    /// Uses a low load factor while the table can still grow, which keeps probe sequences short.
    fn is_overloaded(&self) -> bool {
        let percent = match self.next_size() {
            Some(_) => self.load_percent.min(50),
            None => self.load_percent,
        };
        self.count >= self.slots.len() * percent / 100
    }

    /// The old and the new table exist at the same time, so the last growth step happens while the old table is small.
    fn next_size(&self) -> Option<usize> {
        let current = self.slots.len();
        let remaining = self.max_slots - current;
        if current.saturating_mul(GROWTH_FACTOR * GROWTH_FACTOR * 2) <= self.max_slots {
            Some(current * GROWTH_FACTOR)
        } else {
            (current < remaining).then_some(remaining)
        }
    }

    fn grow(&mut self) -> Result<(), MapFull> {
        let size = self.next_size().ok_or(MapFull)?;
        let mut slots = Vec::new();
        slots.try_reserve_exact(size).map_err(|_| MapFull)?;
        slots.resize(size, Slot::default());
        for slot in self.slots.iter().filter(|slot| slot.relative_offset != 0) {
            let index = find_slot(&slots, KeyHash(slot.high, slot.low));
            slots[index] = *slot;
        }
        self.slots = slots;
        Ok(())
    }

    /// Finishes the map for lookups.
    pub(super) fn finish(self) -> LatestOffsets {
        let mut offsets = Vec::with_capacity(self.count);
        offsets.extend(
            self.slots
                .iter()
                .map(|slot| slot.relative_offset)
                .filter(|relative_offset| *relative_offset != 0),
        );
        offsets.sort_unstable();
        LatestOffsets { map: self, offsets }
    }
}

/// Returns the slot of this key, or the free slot that it would get.
fn find_slot(slots: &[Slot], KeyHash(high, low): KeyHash) -> usize {
    let mut index = ((u128::from(high) * slots.len() as u128) >> 64) as usize;
    loop {
        let slot = &slots[index];
        if slot.relative_offset == 0 || (slot.high == high && slot.low == low) {
            return index;
        }
        index = if index + 1 == slots.len() { 0 } else { index + 1 };
    }
}

/// The newest offset of each mapped key.
pub(super) struct LatestOffsets {
    map: OffsetMap,
    /// The sorted relative offsets. They show whether a mapped record is the newest without hashing its key.
    offsets: Vec<u32>,
}

impl LatestOffsets {
    /// Returns true if the map contains this key.
    pub(super) fn contains_key(&self, key: &[u8]) -> bool {
        let slots = &self.map.slots;
        self.map.count > 0 && slots[find_slot(slots, self.map.hash_key(key))].relative_offset != 0
    }

    /// Returns the offsets of the newest records, in order, starting at `from`.
    pub(super) fn offsets_from(&self, from: Offset) -> impl Iterator<Item = Offset> {
        let before = self.map.first_offset.unwrap_or_default().0 - 1;
        let offset = move |relative_offset: &u32| Offset(before + i64::from(*relative_offset));
        let skipped = self
            .offsets
            .partition_point(|relative_offset| offset(relative_offset) < from);
        self.offsets[skipped..].iter().map(offset)
    }

    /// Returns the number of keys.
    pub(super) fn count(&self) -> u64 {
        self.map.count as u64
    }

    /// Returns the percentage of the map's capacity in use.
    pub(super) fn utilization_percent(&self) -> u8 {
        (self.map.count * 100 / self.map.max_slots) as u8
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(size_bytes: u64) -> OffsetMap {
        let map_size = OffsetMapSize {
            size_bytes,
            load_percent: 90,
        };
        OffsetMap::new(map_size, [3; 16])
    }

    #[test]
    fn the_map_uses_most_of_its_memory_and_never_more() {
        for size_bytes in [2_000, 300_000, 1_400_000, 3_000_000, 11_000_000] {
            let mut keys = keys(size_bytes);
            let mut noted = 0_i64;
            loop {
                let before = keys.slots.len();
                if keys.put(keys.hash_key(&noted.to_be_bytes()), Offset(noted)) == Err(MapFull) {
                    break;
                }
                let old = if before == keys.slots.len() { 0 } else { before };
                assert!((old + keys.slots.len()) as u64 * SLOT_BYTES <= size_bytes);
                noted += 1;
            }
            assert!(
                size_bytes / 26 <= noted as u64,
                "{noted} keys in {size_bytes} bytes"
            );
            let newest = keys.finish();
            assert!(newest.offsets_from(Offset::ZERO).eq((0..noted).map(Offset)));
            assert!((0..=noted).all(|key| newest.contains_key(&key.to_be_bytes()) == (key < noted)));
        }
    }

    #[test]
    fn repeated_keys_do_not_grow_the_map() {
        let mut keys = keys(128 << 20);
        for offset in 0..100_000_i64 {
            let key = keys.hash_key(&(offset % 100).to_be_bytes());
            assert_eq!(keys.put(key, Offset(offset)), Ok(()));
        }
        assert_eq!(keys.slots.len(), INITIAL_SLOTS);
        assert!(
            keys.finish()
                .offsets_from(Offset(5))
                .eq((99_900..100_000).map(Offset))
        );
    }

    #[test]
    fn offsets_too_far_apart_fill_the_map() {
        let mut keys = keys(1 << 20);
        let key = keys.hash_key(b"k");
        assert_eq!(keys.put(key, Offset(1 << 40)), Ok(()));
        assert_eq!(keys.put(key, Offset((1 << 40) + (1 << 32))), Err(MapFull));
    }
}
