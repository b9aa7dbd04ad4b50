//! Where the newest record of each key stands, in bounded memory (L-37).
//!
//! A key is known by 96 bits of its SipHash under a secret that is drawn for each cleaning: nobody can choose two keys that are
//! taken for one. Must not: take more memory than it is given, or than its keys need.

use siphasher::sip128::SipHasher13;

use ids::Offset;

/// A slot, and its share of [`Newest::offsets`].
const SLOT_BYTES: u64 = 16 + 4;
/// With fewer a cleaning would hardly get on.
const SLOTS_MIN: usize = 64;
/// What is begun with: a table that the processor's caches hold is several times faster.
const SLOTS_AT_FIRST: usize = 4096;
const GROWTH: usize = 4;

/// How much the keys of one cleaning may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRoom {
    /// Bytes of memory (`log.cleaner.dedupe.buffer.size`, shared among the threads).
    pub size_bytes: u64,
    /// How many of a hundred slots may be taken (`log.cleaner.io.buffer.load.factor`).
    pub load_percent: u8,
}

/// What a key is known by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Print(u64, u32);

#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    high: u64,
    low: u32,
    /// The offset, counted from one before the first; 0 in a slot that is free.
    place: u32,
}

/// There is no room for this key or this offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

/// The keys that were met so far.
pub(super) struct Keys {
    hasher: SipHasher13,
    slots: Vec<Slot>,
    /// All slots that there may be at one time.
    slots_max: usize,
    load_percent: usize,
    count: usize,
    first: Option<Offset>,
}

impl Keys {
    pub(super) fn new(room: KeyRoom, secret: [u8; 16]) -> Keys {
        let slots_max = usize::try_from(room.size_bytes / SLOT_BYTES).unwrap_or(usize::MAX);
        let slots_max = slots_max.max(SLOTS_MIN);
        let slots = match slots_max < SLOTS_AT_FIRST * GROWTH * GROWTH {
            true => slots_max,
            false => SLOTS_AT_FIRST,
        };
        Keys {
            hasher: SipHasher13::new_with_key(&secret),
            slots: vec![Slot::default(); slots],
            slots_max,
            load_percent: usize::from(room.load_percent.clamp(5, 95)),
            count: 0,
            first: None,
        }
    }

    pub(super) fn print(&self, key: &[u8]) -> Print {
        let hash = self.hasher.hash(key);
        #[cfg(feature = "mutants")]
        if crate::mutants::keys_taken_for_one() {
            return Print(hash.h1 & (7 << 61), 0);
        }
        Print(hash.h1, hash.h2 as u32)
    }

    /// A record of this key stands at `offset`, which is not before any that was noted.
    pub(super) fn note(&mut self, key: Print, offset: Offset) -> Result<(), Full> {
        let first = *self.first.get_or_insert(offset);
        let place = u32::try_from(offset.0 - first.0 + 1).map_err(|_| Full)?;
        let mut at = find(&self.slots, key);
        if self.slots[at].place == 0 {
            if self.is_crowded() {
                self.grow()?;
                at = find(&self.slots, key);
            }
            self.count += 1;
        }
        let Print(high, low) = key;
        self.slots[at] = Slot { high, low, place };
        Ok(())
    }

    /// While it can grow, it does so early: the search for a free slot is short then.
    fn is_crowded(&self) -> bool {
        let percent = match self.next_size() {
            Some(_) => self.load_percent.min(50),
            None => self.load_percent,
        };
        self.slots.len() * percent / 100 <= self.count
    }

    /// The old table and the new one are there at the same time, so the last step is taken while the old one is small.
    fn next_size(&self) -> Option<usize> {
        let now = self.slots.len();
        let left = self.slots_max - now;
        match now.saturating_mul(GROWTH * GROWTH * 2) <= self.slots_max {
            true => Some(now * GROWTH),
            false => (now < left).then_some(left),
        }
    }

    fn grow(&mut self) -> Result<(), Full> {
        let size = self.next_size().ok_or(Full)?;
        let mut slots = Vec::new();
        slots.try_reserve_exact(size).map_err(|_| Full)?;
        slots.resize(size, Slot::default());
        for slot in self.slots.iter().filter(|slot| slot.place != 0) {
            let at = find(&slots, Print(slot.high, slot.low));
            slots[at] = *slot;
        }
        self.slots = slots;
        Ok(())
    }

    /// No more is noted.
    pub(super) fn finish(self) -> Newest {
        let mut offsets = Vec::with_capacity(self.count);
        offsets.extend(
            self.slots
                .iter()
                .map(|slot| slot.place)
                .filter(|place| *place != 0),
        );
        offsets.sort_unstable();
        Newest { keys: self, offsets }
    }
}

/// The slot of this key, or the free one that it would get.
fn find(slots: &[Slot], Print(high, low): Print) -> usize {
    let mut at = ((u128::from(high) * slots.len() as u128) >> 64) as usize;
    loop {
        let slot = &slots[at];
        if slot.place == 0 || (slot.high == high && slot.low == low) {
            return at;
        }
        at = if at + 1 == slots.len() { 0 } else { at + 1 };
    }
}

/// The newest record of each key among those that were noted.
pub(super) struct Newest {
    keys: Keys,
    /// Their places, in order: of a record that was noted, these tell without its key whether it is the newest.
    offsets: Vec<u32>,
}

impl Newest {
    /// Whether a record of this key was noted.
    pub(super) fn knows(&self, key: &[u8]) -> bool {
        let slots = &self.keys.slots;
        0 < self.keys.count && slots[find(slots, self.keys.print(key))].place != 0
    }

    /// The offsets of the newest records from `from` on, in order.
    pub(super) fn from(&self, from: Offset) -> impl Iterator<Item = Offset> {
        let before = self.keys.first.unwrap_or_default().0 - 1;
        let offset = move |place: &u32| Offset(before + i64::from(*place));
        let skipped = self.offsets.partition_point(|place| offset(place) < from);
        self.offsets[skipped..].iter().map(offset)
    }

    /// How many keys there are.
    pub(super) fn count(&self) -> u64 {
        self.keys.count as u64
    }

    /// How much of the room they took, in hundredths.
    pub(super) fn utilization_percent(&self) -> u8 {
        (self.keys.count * 100 / self.keys.slots_max) as u8
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(size_bytes: u64) -> Keys {
        let room = KeyRoom {
            size_bytes,
            load_percent: 90,
        };
        Keys::new(room, [3; 16])
    }

    #[test]
    fn keys_fill_most_of_their_room_and_never_more() {
        for size_bytes in [2_000, 300_000, 1_400_000, 3_000_000, 11_000_000] {
            let mut keys = keys(size_bytes);
            let mut noted = 0_i64;
            loop {
                let before = keys.slots.len();
                if keys.note(keys.print(&noted.to_be_bytes()), Offset(noted)) == Err(Full) {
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
            assert!(newest.from(Offset::ZERO).eq((0..noted).map(Offset)));
            assert!((0..=noted).all(|key| newest.knows(&key.to_be_bytes()) == (key < noted)));
        }
    }

    #[test]
    fn few_keys_take_little_however_often_they_come() {
        let mut keys = keys(128 << 20);
        for offset in 0..100_000_i64 {
            let key = keys.print(&(offset % 100).to_be_bytes());
            assert_eq!(keys.note(key, Offset(offset)), Ok(()));
        }
        assert_eq!(keys.slots.len(), SLOTS_AT_FIRST);
        assert!(keys.finish().from(Offset(5)).eq((99_900..100_000).map(Offset)));
    }

    #[test]
    fn offsets_too_far_apart_end_the_round() {
        let mut keys = keys(1 << 20);
        let key = keys.print(b"k");
        assert_eq!(keys.note(key, Offset(1 << 40)), Ok(()));
        assert_eq!(keys.note(key, Offset((1 << 40) + (1 << 32))), Err(Full));
    }
}
