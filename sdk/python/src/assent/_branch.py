"""One op of a branch, with the cluster's hints (docs/internals/protocol.md §10.7)."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

MESSAGE = "msg"
ORIGINS = {"cancel": "try", "compensate": "action", "rollback": "action"}
"""The op that each op undoes."""


@dataclass(frozen=True)
class Branch:
    gid: str
    trans_type: str
    branch_id: str
    op: str
    recorded_ids: tuple[str, ...] = ()
    """The barrier calls that the action, or an earlier attempt, has put on record."""
    is_pivot: bool = False
    is_retried: bool = False
    """The cluster would retry a refusal of this action."""
    is_reused: bool = False
    """The action on record may be that of an earlier workflow with this gid."""
    effects_remain: bool = True
    """False in a cleanup whose workflow's rollback has left nothing."""
    database_id: str = ""
    """Of a check-back: the database that has run the local transaction, if that is stated."""

    @classmethod
    def of_message(cls, gid: str) -> Branch:
        """The local transaction of a two-phase message."""
        return cls(gid, MESSAGE, "00", MESSAGE)

    def with_hints(self, hint: Callable[[str], str]) -> Branch:
        """`hint` returns a parameter of the call's query, or an empty string."""
        return replace(
            self,
            recorded_ids=tuple(filter(None, hint("barrier_ids").split("."))),
            is_pivot=hint("barrier_pivot") == "1",
            is_retried=hint("barrier_retried") == "1",
            is_reused=hint("barrier_reused") == "1",
            effects_remain=hint("cleanup_outcome") != "none",
            database_id=hint("barrier_db"),
        )

    @property
    def undoes(self) -> bool:
        return self.op in ORIGINS

    @property
    def has_final_refusal(self) -> bool:
        """The cluster acts on a refusal, so no delayed attempt may take effect after it."""
        is_step = self.op == "action" and self.trans_type != MESSAGE and not self.is_retried
        return is_step or self.is_pivot or self.op == "try"

    def __str__(self) -> str:
        return f"the {self.op} of branch {self.branch_id} of {self.gid}"
