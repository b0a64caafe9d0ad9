"""What the implementations of the order workflow have in common."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True)
class Order:
    id: str
    item: str
    card: Literal["valid", "declined"]


@dataclass(frozen=True)
class Approval:
    approved: bool


@dataclass(frozen=True)
class Payment:
    payment_id: str


@dataclass(frozen=True)
class StartedOrder:
    signal: Callable[[Approval], Awaitable[None]]
    result: Callable[[], Awaitable[Payment | None]]
    """None: the workflow ended with a refusal."""


StartOrder = Callable[[Order], Awaitable[StartedOrder]]
"""Returns when the workflow is durable."""
