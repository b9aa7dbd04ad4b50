//! Times a request, so that the clock of the node that answers it can be compared with this machine's.

use std::ops::RangeInclusive;

use host::{Clock as _, OsClock};

/// The readings of this machine's clock before a request and after its response, in milliseconds since 1970.
pub type RoundTrip = RangeInclusive<i64>;

/// Awaits a request, and returns its result with its round trip.
pub async fn timed<T>(request: impl Future<Output = T>) -> (T, RoundTrip) {
    let sent = OsClock::new().wall().0;
    let result = request.await;
    (result, sent..=OsClock::new().wall().0)
}
