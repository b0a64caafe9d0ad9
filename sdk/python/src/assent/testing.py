"""The test kit: checks of handlers, testers of workflows, webhooks, and a node as `assent_node`."""

from collections.abc import Iterator
from importlib.util import find_spec

from ._handler_check import check_async_handler, check_handler
from ._node import Node
from ._values import ValueWarning
from ._webhook_signer import WebhookSigner
from .workflows._tester import AsyncWorkflowTester, WorkflowTester

__all__ = [
    "AsyncWorkflowTester",
    "Node",
    "ValueWarning",
    "WebhookSigner",
    "WorkflowTester",
    "assent_node",
    "check_async_handler",
    "check_handler",
]


def assent_node() -> Iterator[Node]:
    """One node for the whole test run."""
    with Node() as node:
        yield node


# Django's test runner needs no pytest.
if find_spec("pytest"):
    import pytest

    assent_node = pytest.fixture(scope="session")(assent_node)
