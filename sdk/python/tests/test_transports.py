"""The transports to the nodes, against servers that misbehave."""

import asyncio
import gc
import gzip
import os
import socket
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from struct import pack

import pytest

from assent._http_clients import AsyncHttpClients, HttpClients
from assent._io import AsyncIo, BlockingIo, Exchange, LostError, run_sync


def send_blocking(exchanges, is_to_nodes=True):
    clients = HttpClients(is_to_nodes=is_to_nodes)
    try:
        return [run_sync(BlockingIo(clients).send(one)) for one in exchanges]
    finally:
        clients.close()


def send_async(exchanges):
    async def send_all():
        io = AsyncIo(AsyncHttpClients(is_to_nodes=True))
        return [await io.send(one) for one in exchanges]

    return asyncio.run(send_all())


pytestmark = pytest.mark.parametrize("send", [send_blocking, send_async])


def exchange(url, body=b"{}", timeout=30):
    return Exchange(url, {}, body, timeout=timeout, bytes_max=1 << 20)


@contextmanager
def serving():
    seen, is_over = [], threading.Event()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            seen.append((self.client_address, self.path, self.headers["Authorization"], body))
            self.close_connection = self.path in ("/cut", "/reset")
            if self.path == "/aborted":
                self.close_connection = True
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, pack("ii", 1, 0))
                os.close(self.connection.detach())
            elif self.path == "/gzip":
                content = gzip.compress(b"ok")
                self.send_response(200)
                self.send_header("Content-Encoding", "gzip")
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content)
            elif self.path == "/interim":
                self.wfile.write(b"HTTP/1.1 102 Processing\r\n\r\n")
                is_over.wait()
            elif self.path == "/silent":
                is_over.wait()
            elif self.path != "/reset":
                self.send_response(307 if self.path == "/moved" else 200)
                self.send_header("Location", "/")
                self.send_header("Content-Length", "9" if self.path == "/cut" else "2")
                self.end_headers()
                self.wfile.write(b"ok")

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", seen
        finally:
            is_over.set()
            server.shutdown()


def test_requests_arrive_unchanged_on_one_connection(send, monkeypatch):
    monkeypatch.setattr("assent._transports.KEEPALIVE_SECONDS", 600)
    large = bytes(range(256)) * 1_000
    with serving() as (origin, seen):
        with_user = origin.replace("//", "//a:b@")
        replies = send([exchange(f"{with_user}/?gid=a%2Fb%2B", large), exchange(f"{origin}/moved")])
    assert [(one.status, one.text) for one in replies] == [(200, "ok"), (307, "ok")]
    peer = seen[0][0]
    assert seen == [(peer, "/?gid=a%2Fb%2B", "Basic YTpi", large), (peer, "/moved", None, b"{}")]


@pytest.mark.parametrize("path", ["/cut", "/reset", "/aborted", "/silent", "/interim"])
def test_a_request_without_a_whole_response_may_have_arrived(send, path):
    timeout = 1 if path in ("/silent", "/interim") else 30
    with serving() as (origin, seen), pytest.raises(LostError) as lost:
        send([exchange(origin), exchange(origin + path, timeout=timeout)])
    assert lost.value.may_have_arrived
    assert len(seen) == 2


def test_a_response_that_a_proxy_has_compressed_is_read(send):
    with serving() as (origin, _):
        assert send([exchange(f"{origin}/gzip")])[0].text == "ok"


def test_a_refused_connection_has_sent_nothing(send):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(LostError) as lost:
            send([exchange(f"http://127.0.0.1:{closed.getsockname()[1]}")])
    assert not lost.value.may_have_arrived


def test_a_connection_that_has_been_idle_is_not_used_again(send, monkeypatch):
    """A server may be closing it, or a firewall may have dropped it in silence."""
    monkeypatch.setattr("assent._transports.KEEPALIVE_SECONDS", 1e-9)
    with serving() as (origin, seen):
        send([exchange(origin), exchange(origin)])
    assert seen[0][0] != seen[1][0]


def test_a_closed_client_has_closed_its_connections(send):
    gc.collect()
    gc.disable()
    try:
        with serving() as (origin, seen):
            send([exchange(origin)])
            peers = {one.getsockname() for one in gc.get_objects() if is_open_socket(one)}
    finally:
        gc.enable()
    assert seen[0][0] not in peers


def is_open_socket(one):
    return type(one) is socket.socket and one.fileno() >= 0


@pytest.mark.filterwarnings("error")
def test_a_body_of_megabytes_arrives_without_a_warning(send):
    body = b"x" * (3 << 20)
    with serving() as (origin, seen):
        send([exchange(origin, body)])
    assert seen[0][3] == body


def test_the_proxy_of_the_environment_is_used(send, monkeypatch):
    with serving() as (proxy, seen):
        monkeypatch.setenv("http_proxy", proxy)
        monkeypatch.setenv("no_proxy", "")
        send([exchange("http://127.0.0.1:1/node")])
    assert seen[0][1] == "http://127.0.0.1:1/node"
