"""What the handlers of Django and Flask share."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Mapping
from typing import Any, Generic, TypeVar
from urllib.parse import quote

from . import _handler
from ._attempt import Attempt
from ._barrier import SyncBaseBarrier
from ._http import BODY_BYTES_MAX, Gate, Incoming, NotAcceptedError, Response
from ._io import run_sync
from ._signatures import Unverified, Verifier

R = TypeVar("R")

Serve = Callable[[Incoming, Attempt], Coroutine[Any, Any, Response]]


class Views(ABC, Generic[R]):
    def __init__(
        self, *, verifier: Verifier | Unverified, barrier: SyncBaseBarrier[Any] | None
    ) -> None:
        self._gate = Gate(verifier)
        self._barrier = barrier

    def handler(
        self, function: Callable[..., object], *, try_has_barrier: bool = True
    ) -> Callable[..., R]:
        """Turn a function into the view of a step, a compensation, a TCC branch or a message.

        It commits by returning, and refuses by raising `RefusalError`. After any other exception
        it is rolled back and retried. Its parameters are the payload, a `Call` and an
        `ActionResult`, each by its annotation. The confirm of a try without a barrier needs
        `try_has_barrier=False`.
        """
        barrier = self._required_barrier()
        return self._view_of(function, barrier, try_has_barrier=try_has_barrier)

    def handler_without_barrier(self, function: Callable[..., object]) -> Callable[..., R]:
        """Run the function for every call, so it must be safe to repeat."""
        return self._view_of(function, None)

    def check_back(self) -> Callable[..., R]:
        """Return the view for the `check_back` URL of this service's messages and starts."""
        barrier = self._required_barrier()
        return self._view(lambda incoming, _: _handler.check_back(barrier, incoming))

    def _required_barrier(self) -> SyncBaseBarrier[Any]:
        if self._barrier is None:
            raise TypeError("these handlers have no barrier")
        return self._barrier

    def _view_of(
        self,
        function: Callable[..., object],
        barrier: SyncBaseBarrier[Any] | None,
        *,
        try_has_barrier: bool = True,
    ) -> Callable[..., R]:
        handler = _handler.Handler(function, barrier, try_has_barrier=try_has_barrier)
        if handler.is_async:
            raise TypeError(f"{function.__name__} must be a def")
        view = self._view(lambda incoming, attempt: handler.serve(incoming, attempt, {}))
        for name in ("__module__", "__name__", "__qualname__", "__doc__"):
            setattr(view, name, getattr(function, name))
        vars(view).update(__wrapped__=function, assent_function=function)
        return view

    @abstractmethod
    def _view(self, serve: Serve) -> Callable[..., R]: ...

    @staticmethod
    def _respond(
        gate: Gate,
        serve: Serve,
        attempt: Attempt,
        method: str,
        target: str,
        read: Callable[[int], bytes],
    ) -> Response:
        try:
            head = gate.admit(method, target, attempt.headers)
            incoming = head.with_body(read(BODY_BYTES_MAX + 1))
        except NotAcceptedError as error:
            return error.response
        with attempt.running():
            return run_sync(serve(incoming, attempt))


def target_of(environ: Mapping[str, Any], decoded_path: str, raw_path: str = "") -> str:
    """WSGI has no standard for the path as it has arrived."""
    raw = raw_path or environ.get("RAW_URI") or environ.get("REQUEST_URI") or ""
    path = raw.partition("?")[0] if raw.startswith("/") else quote(decoded_path, "/:@!$&'()*+,;=")
    query = environ.get("QUERY_STRING")
    return f"{path}?{query}" if query else path
