"""Assent's SDK. Handlers and barriers are in `.fastapi`, `.flask`, `.sqlalchemy`, `.django`."""

from ._client import AsyncClient, Client
from ._errors import (
    AlreadyCommittedError,
    AssentError,
    BarrierError,
    DuplicateTccError,
    EffectsRemainError,
    GidTakenError,
    OngoingError,
    OutcomeUnknownError,
    Reason,
    RefusalError,
    RejectedError,
    RolledBackError,
    SignatureError,
    TccRolledBackError,
    UsageError,
)
from ._handle import AsyncWorkflowHandle, WorkflowHandle
from ._handler import ActionResult, Call
from ._keys import Keys
from ._listing import WorkflowSummary
from ._prune import PruneResult
from ._records import Effect, Failure, State, Transaction
from ._saga import AsyncSagaHandle, SagaHandle
from ._signatures import UNVERIFIED, Verifier
from ._steps import NO_COMPENSATION, Fallback, Follow, Idempotency, Match, OutcomeRule, Step
from ._table import barrier_schema
from ._tcc import AsyncTcc, Tcc
from ._workflows import Cancellation, Pending, Signal, UntakenSignal, Workflow, WorkflowStatus

__all__ = [
    "NO_COMPENSATION",
    "UNVERIFIED",
    "ActionResult",
    "AlreadyCommittedError",
    "AssentError",
    "AsyncClient",
    "AsyncSagaHandle",
    "AsyncTcc",
    "AsyncWorkflowHandle",
    "BarrierError",
    "Call",
    "Cancellation",
    "Client",
    "DuplicateTccError",
    "Effect",
    "EffectsRemainError",
    "Failure",
    "Fallback",
    "Follow",
    "GidTakenError",
    "Idempotency",
    "Keys",
    "Match",
    "OngoingError",
    "OutcomeRule",
    "OutcomeUnknownError",
    "Pending",
    "PruneResult",
    "Reason",
    "RefusalError",
    "RejectedError",
    "RolledBackError",
    "SagaHandle",
    "Signal",
    "SignatureError",
    "State",
    "Step",
    "Tcc",
    "TccRolledBackError",
    "Transaction",
    "UntakenSignal",
    "UsageError",
    "Verifier",
    "Workflow",
    "WorkflowHandle",
    "WorkflowStatus",
    "WorkflowSummary",
    "barrier_schema",
]
