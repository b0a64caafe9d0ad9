"""The commands of the wheel `assent-server`, which has this file as `assent_server/__init__.py`."""

import os
import sys
from typing import NoReturn

_FOLDER = os.path.dirname(os.path.abspath(__file__))


def node_command() -> list[str]:
    """Return the command line of `assent-node`. The test kit of `assent-client` calls this."""
    return _command("dist/server/assent-node.cjs")


def exec_node() -> NoReturn:
    _exec(node_command())


def exec_cli() -> NoReturn:
    _exec(_command("dist/cli/main.js"))


def _command(script: str) -> list[str]:
    return [os.path.join(_FOLDER, "libexec/node"), os.path.join(_FOLDER, script)]


def _exec(command: list[str]) -> NoReturn:
    # Node replaces this process, so it gets every signal, and its exit code is the command's.
    os.execv(command[0], [*command, *sys.argv[1:]])
