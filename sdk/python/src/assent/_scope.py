"""A barrier's open transaction, which a message or a start on commit can join."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar

from ._branch import Branch
from ._table import Rows

if TYPE_CHECKING:
    from ._barrier import Local

S = TypeVar("S")

current_scope: ContextVar[Scope[object] | None] = ContextVar("scope", default=None)


class Member(Protocol):
    async def before_commit(self) -> None:
        """Raise if the transaction must not commit."""

    async def after_end(self, error: Exception | None) -> None:
        """Follow the commit, or an error, which may have come after the commit."""

    async def after_block(self) -> None:
        """Follow the end of the application's block, which may or may not have committed."""


class Block(Protocol):
    """A transaction that the application has begun, and that it ends."""

    @property
    def is_open(self) -> bool: ...

    @property
    def can_skip_repeat(self) -> bool:
        """Whether a repeat rolls all of it back without an exception."""

    @property
    def has_calls(self) -> bool:
        """Whether a message or a start waits for its commit."""

    def on_end(self, callback: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """After a rollback, the callback may not run."""


@dataclass
class Scope(Generic[S]):
    local: Local[S]
    table: str
    """The name that the barrier was given."""
    qualified_table: str
    block: Block | None
    members: list[Member] = field(default_factory=list)

    def rows(self, branch: Branch) -> Rows:
        return Rows(self.local, self.qualified_table, branch)
