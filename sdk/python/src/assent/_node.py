"""A node in a child process, for tests."""

import importlib
import importlib.util
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
from collections import deque
from concurrent.futures import Future
from pathlib import Path

import httpx
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from jwt.algorithms import OKPAlgorithm
from typing_extensions import Self

from . import _checks
from ._checks import Duration
from ._keys import Keys
from ._receipts import NO_RECEIPT_FIXES
from ._signatures import Verifier

_TIMEOUT = 60
_LOG_LINES_MAX = 1_000
_GREETING = re.compile(r"HTTP API +(\S+)/api/dtmsvr$")
_WAYS = (
    "install the wheel assent-server, put assent-node on the PATH, or set ASSENT_NODE to its path."
    " ASSENT_NODE takes precedence"
)


class Node:
    """A cluster of one node that signs its calls, on free loopback ports and a temporary folder.

    It runs the program that `$ASSENT_NODE` names, or else the server of the wheel `assent-server`,
    or else `assent-node` from the path. It passes these flags, such as
    `--transactions.requestTimeoutMs=30000`. Its `with` block fails if it leaves a call that has
    succeeded without a required receipt.
    """

    def __init__(self, *flags: str) -> None:
        self._folder = tempfile.TemporaryDirectory(prefix="assent-node-")
        self._log: deque[str] = deque(maxlen=_LOG_LINES_MAX)
        try:
            self._process = subprocess.Popen(
                _command(Path(self._folder.name), flags),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                encoding="utf-8",
                errors="replace",
            )
        except OSError as error:
            self._folder.cleanup()
            raise RuntimeError(f"cannot run {error.filename or 'the node'}: {_WAYS}") from error
        # The node gives a skip up after _TIMEOUT, and then says what it has waited for.
        self._http = httpx.Client(timeout=2 * _TIMEOUT, trust_env=False)
        ready: Future[str] = Future()
        threading.Thread(target=self._read_log, args=[ready], daemon=True).start()
        try:
            self.url = ready.result(_TIMEOUT)
            """Its endpoint."""
        except BaseException:
            self.close()
            raise
        self.keys_url = f"{self.url}/v1/signing-keys"

    @property
    def log(self) -> str:
        """Its last lines."""
        return "".join(self._log.copy())

    def verifier(self, audience: str) -> Verifier:
        """Return a verifier of its calls to the service at this origin."""
        return Verifier(audience=audience, keys=Keys.from_urls(self.keys_url), callers="any")

    def skip_time(self, duration: Duration) -> None:
        """Move its time forward, so that retries, timeouts and check-backs come at once."""
        self._skip_ms(_checks.milliseconds(duration, "duration"))

    def _now(self) -> float:
        return float(self._http.get(f"{self.url}/v1/dev/time").json()["nowMs"] / 1000)

    def _skip_ms(self, milliseconds: int) -> None:
        response = self._http.post(f"{self.url}/v1/dev/time", json={"skipMs": milliseconds})
        if response.status_code != 200:
            raise RuntimeError(f"time was not skipped: {response.text}")

    def close(self) -> None:
        self._http.close()
        # Not killed at once, because the program may be a launcher that passes the signal on.
        self._process.terminate()
        try:
            self._process.wait(10)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._folder.cleanup()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        try:
            if error_type is None:
                self._check_receipts()
        finally:
            self.close()

    def _check_receipts(self) -> None:
        try:
            groups = self._http.get(f"{self.url}/v1/stuck").json().get("groups", ())
        except (httpx.HTTPError, ValueError, RuntimeError):
            # The test may have stopped the node, or demanded a token.
            return
        for group in groups:
            if group["errorKind"] == "no_receipt":
                url = f"{group['target']}{group.get('route', '')}"
                raise AssertionError(f"{url} has succeeded without a receipt. {NO_RECEIPT_FIXES}")

    def _read_log(self, ready: Future[str]) -> None:
        assert self._process.stdout is not None
        with self._process.stdout as lines:
            for line in lines:
                self._log.append(line)
                if not ready.done() and (greeting := _GREETING.search(line)):
                    ready.set_result(greeting[1])
        if not ready.done():
            ready.set_exception(RuntimeError(f"the node has not started:\n{self.log}"))


def _program(name: str) -> str:
    found = Path(shutil.which(name) or name)
    if found.suffix.lower() == ".cmd":
        # npm's launcher on Windows. Ending it would leave the node running.
        for modules in (found.parent / "node_modules", found.parent.parent):
            if (script := modules / "assent/dist/server/assent-node.cjs").exists():
                return str(script)
        return str(found)
    return name


def _wheel_command() -> list[str] | None:
    """Found by import, because the PATH lacks the commands of a venv that is not activated."""
    spec = importlib.util.find_spec("assent_server")
    # Any folder of that name is a namespace package, which has no origin.
    if spec is None or spec.origin is None:
        return None
    return list(importlib.import_module(spec.name).node_command())


def _server_command() -> list[str]:
    name = os.environ.get("ASSENT_NODE")
    if not name and (wheel := _wheel_command()):
        return wheel
    program = _program(name or "assent-node")
    return ["node", program] if re.search(r"\.[cm]?js$", program) else [program]


def _command(folder: Path, flags: tuple[str, ...]) -> list[str]:
    command = _server_command()
    command += ["--dev", "--time-skipping", f"--node.dataDir={folder / 'data'}"]
    command += [f"--listen.{port}Port=0" for port in ("http", "grpc", "peer")]
    if not any(flag.startswith("--participants.signingKeysFile") for flag in flags):
        key = OKPAlgorithm.to_jwk(Ed25519PrivateKey.generate(), as_dict=True)
        keys = folder / "signing-keys.json"
        keys.touch(0o600)
        keys.write_text(json.dumps({"keys": [{**key, "kid": folder.name}]}))
        command.append(f"--participants.signingKeysFile={keys}")
    return [*command, *flags]
