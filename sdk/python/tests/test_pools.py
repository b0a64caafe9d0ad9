"""The default HTTP clients reuse their connections, and bound their number."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest

from assent._pools import new_async_client, new_client


class Handler(BaseHTTPRequestHandler):
    """Responds with the client's port, which identifies the connection."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/drop":
            self.close_connection = True
            return
        text = str(self.client_address[1]).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


@pytest.fixture
def url(monkeypatch):
    # With a proxy in the environment, the clients would use httpx's own pool.
    monkeypatch.setattr("assent._pools.getproxies", dict)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_a_connection_is_reused_once_its_response_is_closed(url):
    with new_client() as http:
        first = http.get(url).text
        with http.stream("GET", url) as held:
            assert http.get(url).text != first
            assert held.read().decode() == first
        assert http.get(url).text == first


@pytest.mark.anyio
async def test_an_async_connection_is_reused_once_its_response_is_closed(url):
    async with new_async_client() as http:
        first = (await http.get(url)).text
        async with http.stream("GET", url) as held:
            assert (await http.get(url)).text != first
            assert (await held.aread()).decode() == first
        assert (await http.get(url)).text == first


def test_a_failed_request_gives_its_transport_back(url):
    with new_client() as http:
        for _ in range(3):
            with pytest.raises(httpx.TransportError):
                http.get(f"{url}/drop")
        assert len(http._transport._stacks.all) == 1
