"""Cron expressions, compared with cronsim, an independent implementation of Debian's cron.

Two differences are deliberate. A weekday like ``1/2`` ends on Saturday, as in Kubernetes. When daylight saving time
changes, the values of a field count and its spelling does not, so ``0-23/2`` follows the clock as ``*/2`` does,
and ``*/30 2`` keeps its times as ``0,30 2`` does.
"""

import random
from datetime import UTC, datetime, timedelta
from itertools import islice
from zoneinfo import ZoneInfo

import pytest
import zkcoord
from cronsim import CronSim
from zkcoord import _zkcoord


def assert_same_times(expression, zone, after):
    expected = [
        time.astimezone(UTC) for time in islice(CronSim(expression, after.astimezone(ZoneInfo(zone))), 12)
    ]
    found = [time for time, _ in _zkcoord.Once.scheduled_times(expression, zone, after, len(expected))]
    assert expected
    assert found == expected, (expression, after)


def test_random_expressions_name_the_same_times():
    rng = random.Random(1)

    def field(low, high):
        (first, last), step = sorted(rng.sample(range(low, high + 1), 2)), rng.randint(1, 7)
        plain = ["*", "*", f"{last}", f"{first},{last}", f"{first}-{last}"]
        open_ended = [] if high == 7 else [f"{first}/{step}"]
        return rng.choice([*plain, f"*/{step}", f"{first}-{last}/{step}", *open_ended])

    for _ in range(1000):
        expression = " ".join(field(*limits) for limits in [(0, 59), (0, 23), (1, 28), (1, 12), (0, 7)])
        assert_same_times(
            expression, "UTC", datetime(2027, 1, 1, tzinfo=UTC) + timedelta(minutes=rng.randrange(10**6))
        )


@pytest.mark.parametrize("days", ["L * *", "* * 5L", "* * MON#2", "*/2 JAN-MAR mon", "1-7 * */7", "29 2 *"])
def test_special_days_are_the_same(days):
    assert_same_times(f"0 9 {days}", "Asia/Tokyo", datetime(2027, 1, 1, tzinfo=UTC))


@pytest.mark.parametrize(
    "time", ["30 2", "0 1-3", "15,45 2", "30 *", "*/20 *", "0 */2", "*/30 1-3", "0/20 *"]
)
@pytest.mark.parametrize("eve", [(3, 27), (10, 30)])
def test_daylight_saving_time_has_the_same_effect(time, eve):
    assert_same_times(f"{time} * * *", "Europe/Berlin", datetime(2027, *eve, 23, tzinfo=UTC))


@pytest.mark.parametrize(
    ("ours", "same"),
    [("0 9 * * 1/2", "0 9 * * 1,3,5"), ("0 0-23/2 * * *", "0 */2 * * *"), ("*/30 2 * * *", "0,30 2 * * *")],
)
def test_the_deliberate_differences(ours, same):
    rest = ("Europe/Berlin", datetime(2027, 3, 27, 23, tzinfo=UTC), 12)
    assert _zkcoord.Once.scheduled_times(ours, *rest) == _zkcoord.Once.scheduled_times(same, *rest)


@pytest.mark.parametrize("option", ["schedule", "tz"])
@pytest.mark.parametrize("length", [900, 10**6])
def test_long_text_is_refused_in_a_short_message(client, option, length):
    with pytest.raises(zkcoord.InvalidArgument, match=f"^{option}") as refused:
        client.once("/job", **{"schedule": "@daily", option: "x" * length + " * * * *"})
    assert len(str(refused.value)) < 700
