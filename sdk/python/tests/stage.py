"""What the tests of workflows share."""

import json
import threading
import time
import uuid
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from assent import Client
from assent.testing import WorkflowTester
from assent.workflows import Worker


def worker_of(*workflows, url="http://127.0.0.1:1", queue=None, **options):
    client = Client(url, without_receipts=options.pop("without_receipts", ()))
    return Worker(client, queue=queue or f"q{uuid.uuid4().hex}", workflows=workflows, **options)


@contextmanager
def running(node, *workflows, **options):
    with WorkflowTester(worker_of(*workflows, **options), node) as tester:
        yield tester


def run(node, definition, value=None, **options):
    with running(node, definition, **options) as tester:
        return tester.result(tester.start(definition, value))


def until(probe):
    deadline = time.monotonic() + 60
    while not (value := probe()):
        assert time.monotonic() < deadline, "it has not happened in time"
        time.sleep(0.02)
    return value


@contextmanager
def service(respond):
    """`respond` gets the request, with its `body`, and returns a status, JSON and maybe headers."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            status, value, *headers = respond(self)
            text = json.dumps(value).encode()
            self.send_response(status)
            for name, one in {"Content-Length": len(text), **dict(*headers)}.items():
                self.send_header(name, str(one))
            self.end_headers()
            self.wfile.write(text)

        def do_GET(self):
            self.do_POST()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
