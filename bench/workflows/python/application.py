"""The application of ../application.ts in Python: the workflow, the services and the driver.

Arguments: the module that has `connect`, then the servers. It takes loads over Node's IPC channel,
which has one JSON value on each line, and ends with its parent.
"""

import asyncio
import importlib
import json
import os
import socket
import sys
import traceback

from driver import Driver
from services import start_services


async def main(module: str, *servers: str) -> None:
    channel = socket.socket(fileno=int(os.environ["NODE_CHANNEL_FD"]))
    loads, replies = await asyncio.open_unix_connection(sock=channel)
    driver = Driver()
    await start_services(driver.called)
    async with importlib.import_module(module).connect(servers) as start:
        replies.write(b'"ready"\n')
        # No graceful shutdown: the servers may be gone, and a library's threads would wait.
        try:
            async for load in loads:
                driven = await driver.run(start, json.loads(load))
                replies.write(f"{json.dumps(driven)}\n".encode())
        except Exception:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)


asyncio.run(main(*sys.argv[1:]))
