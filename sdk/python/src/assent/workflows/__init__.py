"""Workflows: `async` functions whose steps the cluster records (docs/workflows.md)."""

from ._calls import ProviderCall
from ._code import CodeStep, IdempotencyKey, step
from ._definition import Definition, workflow
from ._errors import ReplayError, SignalTimeoutError, StepExhaustedError, StepRefusedError
from ._flow import Flow
from ._future import Future
from ._tasks import Retry
from ._worker import Worker

__all__ = [
    "CodeStep",
    "Definition",
    "Flow",
    "Future",
    "IdempotencyKey",
    "ProviderCall",
    "ReplayError",
    "Retry",
    "SignalTimeoutError",
    "StepExhaustedError",
    "StepRefusedError",
    "Worker",
    "step",
    "workflow",
]
