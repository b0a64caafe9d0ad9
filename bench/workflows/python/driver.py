"""The load of ../driver.ts, which checks every outcome and every order's calls."""

import asyncio
import math
import uuid
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from time import perf_counter
from typing import Literal, TypedDict

from orders import Approval, Order, Payment, StartedOrder, StartOrder
from services import Effect

_REFUSED_ONE_IN = 20
_ASLEEP_ORDERS_MIN = 2


class Load(TypedDict):
    signal: Literal["at once", "asleep"]
    clients: int
    startingMs: float


class Driven(TypedDict):
    workflows: int
    perSecond: float
    p50Ms: float
    p99Ms: float
    stepP50Ms: float
    mistakes: list[str]


@dataclass
class _Placed:
    order: Order
    approved: bool
    calls: Counter[Effect] = field(default_factory=Counter)
    reserved: asyncio.Event = field(default_factory=asyncio.Event)
    signalled_at: float = 0


async def _in_parallel(clients: int, client: Callable[[], Awaitable[None]]) -> None:
    await asyncio.gather(*(client() for _ in range(clients)))


def _percentile_ms(seconds: list[float], share: float) -> float:
    return 1000 * sorted(seconds)[math.ceil(share * len(seconds)) - 1] if seconds else 0


class Driver:
    def __init__(self) -> None:
        self._placed: dict[str, _Placed] = {}
        self._latencies: list[float] = []
        self._step_latencies: list[float] = []
        self._mistakes: list[str] = []
        self._count = 0

    def called(self, effect: Effect, order_id: str) -> None:
        placed = self._placed.get(order_id)
        if placed is None:
            self._mistakes.append(f"{order_id}: {effect} after its result")
            return
        placed.calls[effect] += 1
        if effect == "reserve":
            placed.reserved.set()
        if effect == "charge":
            self._step_latencies.append(perf_counter() - placed.signalled_at)

    async def run(self, start: StartOrder, load: Load) -> Driven:
        self._latencies, self._step_latencies = [], []
        drive = self._signal_asleep if load["signal"] == "asleep" else self._signal_at_once
        started_at = perf_counter()
        await drive(start, load["clients"], started_at + load["startingMs"] / 1000)
        elapsed = perf_counter() - started_at
        mistakes, self._mistakes = self._mistakes, []
        return Driven(
            workflows=len(self._latencies),
            perSecond=len(self._latencies) / elapsed,
            p50Ms=_percentile_ms(self._latencies, 0.5),
            p99Ms=_percentile_ms(self._latencies, 0.99),
            stepP50Ms=_percentile_ms(self._step_latencies, 0.5),
            mistakes=mistakes,
        )

    async def _signal_at_once(self, start: StartOrder, clients: int, end_at: float) -> None:
        async def client() -> None:
            while (now := perf_counter()) < end_at:
                placed = self._place()
                await self._finish(placed, await start(placed.order), now)

        await _in_parallel(clients, client)

    async def _signal_asleep(self, start: StartOrder, clients: int, end_at: float) -> None:
        waiting: list[tuple[_Placed, StartedOrder]] = []

        async def starter() -> None:
            count = 0
            while count < _ASLEEP_ORDERS_MIN or perf_counter() < end_at:
                count += 1
                placed = self._place()
                waiting.append((placed, await start(placed.order)))
                await placed.reserved.wait()

        await _in_parallel(clients, starter)
        oldest_first = iter(waiting)

        async def finisher() -> None:
            for placed, started in oldest_first:
                await self._finish(placed, started, perf_counter())

        await _in_parallel(clients, finisher)

    def _place(self) -> _Placed:
        self._count += 1
        turn = self._count % _REFUSED_ONE_IN
        is_declined = turn == _REFUSED_ONE_IN // 2
        order = Order(str(uuid.uuid4()), "book", "declined" if is_declined else "valid")
        placed = self._placed[order.id] = _Placed(order, approved=turn != 0)
        return placed

    async def _finish(self, placed: _Placed, started: StartedOrder, since: float) -> None:
        placed.signalled_at = perf_counter()
        await started.signal(Approval(placed.approved))
        payment = await started.result()
        self._latencies.append(perf_counter() - since)
        order = placed.order
        del self._placed[order.id]
        is_paid = placed.approved and order.card == "valid"
        calls = Counter(reserve=1, charge=int(placed.approved), release=int(not is_paid))
        expected = (Payment(f"pay-{order.id}") if is_paid else None, calls)
        if (seen := (payment, placed.calls)) != expected:
            self._mistakes.append(f"{order.id}: {seen} instead of {expected}")
