"""Shows on made-up series and records that the soak's verdicts can fail, and that healthy patterns pass."""
import random
import unittest
from collections.abc import Callable
from dataclasses import replace

from records import COMPACTED, RETENTION_S, Record, compare, retained
from trends import Limit, return_problem, trend_problem

MEMORY = Limit(noise=100)
GROWS = "does not level off"
FIRST = Record("classic", 0, 0, b"key", b"first", 1000)
SECOND = Record("classic", 0, 1, b"key", b"second", 1001)
ACKNOWLEDGED = {FIRST.value: FIRST, SECOND.value: SECOND}


def hour(value: Callable[[int], float]) -> list[float]:
    """Returns 120 samples with some jitter."""
    jitter = random.Random(1)
    return [1000 + value(sample) + jitter.uniform(-20, 20) for sample in range(120)]


class Trends(unittest.TestCase):
    def test_constant_value_levels_off(self) -> None:
        self.assertIsNone(trend_problem(hour(lambda _: 0), MEMORY))

    def test_cache_that_fills_levels_off(self) -> None:
        self.assertIsNone(trend_problem(hour(lambda sample: 100 * min(sample, 55)), MEMORY))

    def test_single_step_levels_off(self) -> None:
        for step_at in range(120):
            self.assertIsNone(trend_problem(hour(lambda sample: 5000 * (sample >= step_at)), MEMORY))

    def test_file_that_is_rewritten_levels_off(self) -> None:
        for period in range(2, 30):
            self.assertIsNone(trend_problem(hour(lambda sample: 100 * (sample % period)), MEMORY))

    def test_growth_below_a_bound_levels_off(self) -> None:
        self.assertIsNone(trend_problem(hour(lambda sample: 10 * sample), Limit(noise=100, bound=3000)))

    def test_growth_beyond_a_bound_fails(self) -> None:
        self.assertEqual(trend_problem(hour(lambda sample: 20 * sample), Limit(noise=100, bound=3000)), GROWS)

    def test_slow_leak_fails(self) -> None:
        self.assertEqual(trend_problem(hour(lambda sample: 3 * sample), MEMORY), GROWS)

    def test_leak_in_steps_fails(self) -> None:
        self.assertEqual(trend_problem(hour(lambda sample: 500 * (sample // 25)), MEMORY), GROWS)

    def test_leak_below_a_sawtooth_fails(self) -> None:
        self.assertEqual(trend_problem(hour(lambda sample: 5 * sample + 300 * (sample % 10)), MEMORY), GROWS)

    def test_leak_after_an_early_peak_fails(self) -> None:
        self.assertEqual(trend_problem(hour(lambda sample: 5 * sample + 9000 * (35 < sample < 40)), MEMORY), GROWS)

    def test_leak_that_starts_late_fails(self) -> None:
        self.assertEqual(trend_problem(hour(lambda sample: 20 * max(0, sample - 75)), MEMORY), GROWS)

    def test_missing_samples_fail(self) -> None:
        self.assertEqual(trend_problem([], MEMORY), "has only 0 samples")

    def test_value_must_return_to_within_its_noise(self) -> None:
        files = Limit(noise=10, returns=True)
        self.assertIsNone(return_problem(100, 110, files))
        self.assertEqual(return_problem(100, 111, files), "does not return")
        self.assertIsNotNone(return_problem(100, None, files))


class Records(unittest.TestCase):
    def test_unacknowledged_record_may_be_read(self) -> None:
        self.assertEqual(compare({FIRST}, {FIRST.value: FIRST}, set(), [FIRST, SECOND]), [])

    def test_lost_record_fails(self) -> None:
        self.assertIn("not read", compare({FIRST, SECOND}, ACKNOWLEDGED, set(), [SECOND])[0])

    def test_duplicate_fails(self) -> None:
        self.assertIn("duplicate", compare({FIRST}, ACKNOWLEDGED, set(), [FIRST, replace(FIRST, offset=1)])[0])

    def test_record_at_another_offset_fails(self) -> None:
        self.assertIn("acknowledged as", compare({FIRST}, ACKNOWLEDGED, set(), [replace(FIRST, offset=7)])[0])

    def test_aborted_record_fails(self) -> None:
        self.assertIn("aborted", compare(set(), {}, {FIRST.value}, [FIRST])[0])

    def test_record_is_due_until_its_retention_ends(self) -> None:
        self.assertEqual(retained([FIRST, SECOND], FIRST.time + RETENTION_S), {SECOND})

    def test_newest_record_of_a_compacted_key_is_due_forever(self) -> None:
        old, new = (replace(record, topic=COMPACTED) for record in (FIRST, SECOND))
        self.assertEqual(retained([new, old], 1e9), {new})


if __name__ == "__main__":
    unittest.main()
