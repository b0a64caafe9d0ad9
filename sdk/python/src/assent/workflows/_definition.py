"""The decorator that makes a function a workflow."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar, cast, get_type_hints

from .. import _checks, _json
from .._workflows import Progress, Workflow
from ._names import checked_name

if TYPE_CHECKING:
    from ._flow import Flow

Input = TypeVar("Input")
Result = TypeVar("Result")


@dataclass(frozen=True, kw_only=True)
class Definition(Workflow[Input, Result, Progress]):
    """A workflow with its function. Clients start it, and workers run it."""

    function: Callable[[Flow, Input], Awaitable[Result]] = field(repr=False)
    changed_steps: frozenset[str] = frozenset()
    has_progress: bool = False
    is_restartable: bool = False

    _is_defined_here: ClassVar[bool] = True


def workflow(
    name: str,
    *,
    progress: type[Progress] | None = None,
    changed_steps: Collection[str] = (),
    restartable: bool = False,
) -> Callable[[Callable[[Flow, Input], Awaitable[Result]]], Definition[Input, Result, Progress]]:
    """Define a workflow: an `async def` that takes a `Flow` and an input.

    The function runs again from the top after every wait and crash, so it must do all I/O in steps.
    A `RefusalError` rolls the workflow back. Any other exception leaves it stuck until a deploy.

    Args:
        name: What the cluster stores. It must not change while such workflows are running.
        progress: The type of the value that `flow.set_progress` publishes.
        changed_steps: The steps that a deploy has inserted, removed or changed on purpose.
        restartable: Allows an operator's `assent txn restart`, which runs a rolled-back workflow
            again under a new gid. The application may have done the work in another way since, so
            the function must first check its own records.
    """
    if not isinstance(name, str):
        raise TypeError('a workflow needs a name, as in @workflow("checkout")')
    checked_name(name)
    _checks.require(not isinstance(changed_steps, str), "changed_steps is a list of names")
    _checks.require(isinstance(restartable, bool), "restartable is True or False")
    published = cast(Any, Any if progress is None else progress)
    _json.adapter(published)

    def define(
        function: Callable[[Flow, Input], Awaitable[Result]],
    ) -> Definition[Input, Result, Progress]:
        parameters = list(inspect.signature(function).parameters)
        if not inspect.iscoroutinefunction(function) or len(parameters) != 2:
            raise TypeError(
                f"the workflow {name} must be an async def that takes a Flow and one input."
                " Annotate the input with None if there is none"
            )
        hints = get_type_hints(function, include_extras=True)
        if not {parameters[1], "return"} <= hints.keys():
            raise TypeError(f"annotate the input and the result of {name}, which are read by them")
        given, result = hints[parameters[1]], hints["return"]
        _json.adapter(given)
        if _json.is_never(result):
            result = type(None)
        _json.adapter(result)
        return Definition(
            name,
            input=given,
            result=result,
            progress=published,
            has_progress=progress is not None,
            function=function,
            changed_steps=frozenset(changed_steps),
            is_restartable=restartable,
        )

    return define
