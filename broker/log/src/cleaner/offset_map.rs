//! Where the newest record of each key stands, in bounded memory (L-37).
//!
//! A key is known by 96 bits of its SipHash under a secret that is drawn for each cleaning: nobody can choose two keys that are
//! taken for one. Must not: take more memory than it is given, or than its keys need.

use siphasher::sip128::SipHasher13;

use ids::Offset;

/// A slot, and its share of [`LatestOffsets::offsets`].
const SLOT_BYTES: u64 = 16 + 4;
/// With fewer a cleaning would hardly get on.
const MIN_SLOTS: usize = 64;
/// What is begun with: a table that the processor's caches hold is several times faster.
const INITIAL_SLOTS: usize = 4096;
const GROWTH_FACTOR: usize = 4;

/// How much the keys of one cleaning may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetMapSize {
    /// Bytes of memory (`log.cleaner.dedupe.buffer.size`, shared among the threads).
    pub size_bytes: u64,
    /// How many of a hundred slots may be taken (`log.cleaner.io.buffer.load.factor`).
    pub load_percent: u8,
}

/// What a key is known by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyHash(u64, u32);

#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    high: u64,
    low: u32,
    /// The offset, counted from one before the first; 0 in a slot that is free.
    relative_offset: u32,
}

/// There is no room for this key or this offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MapFull;

/// The keys that were met so far.
#[doc(alias = "SkimpyOffsetMap")]
pub(super) struct OffsetMap {
    hasher: SipHasher13,
    slots: Vec<Slot>,
    /// All slots that there may be at one time.
    max_slots: usize,
    load_percent: usize,
    count: usize,
    first_offset: Option<Offset>,
}

impl OffsetMap {
    pub(super) fn new(map_size: OffsetMapSize, secret: [u8; 16]) -> OffsetMap {
        let max_slots = usize::try_from(map_size.size_bytes / SLOT_BYTES).unwrap_or(usize::MAX);
        let max_slots = max_slots.max(MIN_SLOTS);
        let slots = match max_slots < INITIAL_SLOTS * GROWTH_FACTOR * GROWTH_FACTOR {
            true => max_slots,
            false => INITIAL_SLOTS,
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

    /// A record of this key stands at `offset`, which is not before any that was noted.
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

    /// While it can grow, it does so early: the search for a free slot is short then.
    fn is_overloaded(&self) -> bool {
        let percent = match self.next_size() {
            Some(_) => self.load_percent.min(50),
            None => self.load_percent,
        };
        self.slots.len() * percent / 100 <= self.count
    }

    /// The old table and the new one are there at the same time, so the last step is taken while the old one is small.
    fn next_size(&self) -> Option<usize> {
        let current = self.slots.len();
        let remaining = self.max_slots - current;
        match current.saturating_mul(GROWTH_FACTOR * GROWTH_FACTOR * 2) <= self.max_slots {
            true => Some(current * GROWTH_FACTOR),
            false => (current < remaining).then_some(remaining),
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

    /// No more is noted.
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

/// The slot of this key, or the free one that it would get.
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

/// The newest record of each key among those that were noted.
pub(super) struct LatestOffsets {
    map: OffsetMap,
    /// Their places, in order: of a record that was noted, these tell without its key whether it is the newest.
    offsets: Vec<u32>,
}

impl LatestOffsets {
    /// Whether a record of this key was noted.
    pub(super) fn contains_key(&self, key: &[u8]) -> bool {
        let slots = &self.map.slots;
        0 < self.map.count && slots[find_slot(slots, self.map.hash_key(key))].relative_offset != 0
    }

    /// The offsets of the newest records from `from` on, in order.
    pub(super) fn offsets_from(&self, from: Offset) -> impl Iterator<Item = Offset> {
        let before = self.map.first_offset.unwrap_or_default().0 - 1;
        let offset = move |relative_offset: &u32| Offset(before + i64::from(*relative_offset));
        let skipped = self
            .offsets
            .partition_point(|relative_offset| offset(relative_offset) < from);
        self.offsets[skipped..].iter().map(offset)
    }

    /// How many keys there are.
    pub(super) fn count(&self) -> u64 {
        self.map.count as u64
    }

    /// How much of the room they took, in hundredths.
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
