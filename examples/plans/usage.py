"""Calls per day and tokens per month, in each customer's time zone. See README.md in this folder."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from zoneinfo import ZoneInfo

import zkcoord
from zkcoord import key_path

TIMEOUT = 10


@dataclass
class Customer:
    """A customer's time zone and plan."""

    name: str
    zone: str
    calls_per_day: int
    tokens_per_month: int


@dataclass
class Quota:
    """The state of one limit of a plan."""

    used: int
    remaining: int
    resets_at: datetime


class Usage:
    """A customer's usage in the day and month that contain `now`. Make one for each request."""

    def __init__(self, client: zkcoord.Client, customer: Customer, now: datetime) -> None:
        self.customer = customer
        self.day = now.astimezone(ZoneInfo(customer.zone)).date()
        path = key_path(f"/plans/calls/{self.day}", customer.name)
        self.calls = client.window_counter(path, window=timedelta(days=3), max=customer.calls_per_day)
        self.tokens = monthly_tokens(client, customer, self.day)

    def call(self, work: Callable[[], int]) -> bool:
        """Calls `work`, which returns its cost in tokens. Returns `False` instead if the plan is used up."""
        if self.tokens.count(timeout=TIMEOUT) >= self.customer.tokens_per_month:
            return False
        try:
            self.calls.add(timeout=TIMEOUT)
        except zkcoord.CounterOverflow:
            return False
        self.tokens.add(work(), timeout=TIMEOUT)
        return True

    def report(self) -> dict[str, Quota]:
        """Returns what is used, what remains, and when it resets."""
        next_month = (self.day.replace(day=1) + timedelta(days=31)).replace(day=1)
        return {
            "calls": self._quota(self.calls, self.customer.calls_per_day, self.day + timedelta(days=1)),
            "tokens": self._quota(self.tokens, self.customer.tokens_per_month, next_month),
        }

    def _quota(self, counter: zkcoord.WindowCounter, limit: int, resets_on: date) -> Quota:
        used = counter.count(timeout=TIMEOUT)
        midnight = datetime.combine(resets_on, time(), ZoneInfo(self.customer.zone))
        return Quota(used, max(limit - used, 0), midnight.astimezone(UTC))


def monthly_tokens(client: zkcoord.Client, customer: Customer, day: date) -> zkcoord.WindowCounter:
    """Returns the counter of a month. Its window covers two, so the count stays whole while it may be billed."""
    path = key_path(f"/plans/tokens/{day:%Y-%m}", customer.name)
    return client.window_counter(path, window=timedelta(days=70))


def bill_last_month(
    client: zkcoord.Client, customer: Customer, now: datetime, invoice: Callable[[str, int], None]
) -> None:
    """Calls `invoice` with the last month and its tokens, unless that is done. Any replica may call it at any time."""
    # Give running calls ten minutes to add their cost.
    today = (now - timedelta(minutes=10)).astimezone(ZoneInfo(customer.zone)).date()
    last_day = today.replace(day=1) - timedelta(days=1)
    month, tokens = f"{last_day:%Y-%m}", monthly_tokens(client, customer, last_day)
    job = client.once(key_path("/plans/invoices", customer.name), key=month)
    # Don't stand by for another replica. If that one fails, the next call bills the month.
    job.run(lambda: invoice(month, tokens.count(timeout=TIMEOUT)), timeout=0)
