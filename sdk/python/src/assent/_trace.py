"""Propagates W3C trace context, through OpenTelemetry if the application has it."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from ._attempt import open_attempt

try:
    from opentelemetry import context, trace
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    _propagator: TraceContextTextMapPropagator | None = TraceContextTextMapPropagator()
except ImportError:
    _propagator = None


def trace_headers_in(headers: Mapping[str, str]) -> dict[str, str]:
    found = {name: headers.get(name, "") for name in ("traceparent", "tracestate")}
    return {name: value for name, value in found.items() if value and value.isascii()}


def outgoing_headers() -> dict[str, str]:
    """Return those of the current span, or else those of the call that is being served."""
    headers: dict[str, str] = {}
    if _propagator:
        _propagator.inject(headers)
    attempt = open_attempt()
    return headers if headers or attempt is None else trace_headers_in(attempt.headers)


@contextmanager
def in_trace_of(headers: Mapping[str, str]) -> Iterator[None]:
    """Make the caller's span the current one, unless the server's instrumentation has its own."""
    if _propagator is None or trace.get_current_span().get_span_context().is_valid:
        yield
        return
    token = context.attach(_propagator.extract(trace_headers_in(headers), context.get_current()))
    try:
        yield
    finally:
        context.detach(token)
