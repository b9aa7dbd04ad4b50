//! Reuses the buffers of large frames. The allocator would return them to the kernel, and every frame would then pay a page
//! fault for each 4 KiB.
//!
//! This module must not limit the memory of requests. [`super::memory_pool`] does that.

use std::ops::RangeInclusive;

use bytes::BytesMut;
use parking_lot::Mutex;

/// The frame sizes whose buffers are reused. The allocator reuses smaller ones by itself.
const POOLED_BYTES: RangeInclusive<usize> = (128 << 10)..=(8 << 20);
/// The most memory that is kept for reuse.
const RETAINED_BYTES_MAX: usize = 16 << 20;

static BUFFERS: Mutex<FrameBuffers> = Mutex::new(FrameBuffers::new());

/// Returns an empty buffer with a capacity of exactly `size`, so that a read cannot go past the frame.
pub fn allocate(size: usize) -> BytesMut {
    if POOLED_BYTES.contains(&size) {
        BUFFERS.lock().take(size)
    } else {
        BytesMut::with_capacity(size)
    }
}

/// The allocations, oldest first. Each is held by its unused end, which can reclaim the whole once the frame is dropped.
struct FrameBuffers {
    allocations: Vec<(usize, BytesMut)>,
    retained_bytes: usize,
}

impl FrameBuffers {
    const fn new() -> FrameBuffers {
        FrameBuffers {
            allocations: Vec::new(),
            retained_bytes: 0,
        }
    }

    fn take(&mut self, size: usize) -> BytesMut {
        for (capacity, rest) in &mut self.allocations {
            if (size..2 * size).contains(capacity) && rest.try_reclaim(*capacity) {
                return split_front(rest, size);
            }
        }
        let capacity = size.next_power_of_two();
        if !self.make_room(capacity) {
            // Frames are held for long, as for diskless topics. Rounding their sizes up would only cost memory.
            return BytesMut::with_capacity(size);
        }
        self.retained_bytes += capacity;
        let mut rest = BytesMut::with_capacity(capacity);
        let buffer = split_front(&mut rest, size);
        self.allocations.push((capacity, rest));
        buffer
    }

    /// Frees unused allocations, oldest first, until `needed` more bytes may be retained. Returns false if too many are in use.
    fn make_room(&mut self, needed: usize) -> bool {
        let retained_bytes = &mut self.retained_bytes;
        self.allocations.retain_mut(|(capacity, rest)| {
            let is_freed = *retained_bytes + needed > RETAINED_BYTES_MAX && rest.try_reclaim(*capacity);
            if is_freed {
                *retained_bytes -= *capacity;
            }
            !is_freed
        });
        self.retained_bytes + needed <= RETAINED_BYTES_MAX
    }
}

/// Takes the first `size` bytes of an empty buffer's capacity.
fn split_front(buffer: &mut BytesMut, size: usize) -> BytesMut {
    let rest = buffer.split_off(size);
    std::mem::replace(buffer, rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_is_reused_only_after_the_last_slice_of_its_frame_is_dropped() {
        for size in [1_000_000, 1 << 20] {
            let mut buffers = FrameBuffers::new();
            let mut first = buffers.take(size);
            assert_eq!((first.len(), first.capacity()), (0, size));
            let address = first.as_ptr();
            first.resize(size, 7);
            let slice = first.freeze().slice(100..200);

            let second = buffers.take(size);
            assert_ne!(second.as_ptr(), address);
            assert_eq!(slice, [7; 100][..]);

            drop(slice);
            let third = buffers.take(size - 5);
            assert_eq!((third.as_ptr(), third.capacity()), (address, size - 5));
        }
    }

    #[test]
    fn the_retained_memory_is_limited() {
        let mut buffers = FrameBuffers::new();
        let in_use: Vec<BytesMut> = (0..40).map(|_| buffers.take(1 << 20)).collect();
        drop(in_use);
        assert_eq!(buffers.allocations.len(), 16);
        assert_eq!(buffers.retained_bytes, RETAINED_BYTES_MAX);

        let _larger = buffers.take(4 << 20);
        assert_eq!(
            buffers.allocations.len(),
            13,
            "unused buffers make room for another size"
        );
        assert_eq!(buffers.retained_bytes, RETAINED_BYTES_MAX);
    }
}
