"""The clients in their hosts: forks, event loops, headers and CAs."""

import asyncio
import datetime
import gc
import json
import os
import ssl
import subprocess
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import ip_address
from pathlib import Path

import httpx
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from stage import service, worker_of
from test_host import Program
from test_transports import exchange, send_async, send_blocking

from assent import NO_COMPENSATION, AsyncClient, Client
from assent._io import LostError
from assent.workflows import Flow, Worker, workflow

HOSTS = Path(__file__).parent / "host"
POOL = """
import json, multiprocessing, sys, orders
with multiprocessing.get_context("fork").Pool(4) as pool:
    gids = sys.argv[1:]
    results = pool.map(orders.order, gids, 1) + pool.map(orders.order_in_a_new_loop, gids, 1)
    print(json.dumps(results))
"""


@workflow("echo")
async def echo(flow: Flow, text: str) -> str:
    return text


@pytest.fixture
def env(assent_node, gid):
    with worker_of(echo, url=assent_node.url, queue=gid):
        paths = os.pathsep.join([os.environ.get("PYTHONPATH", ""), str(HOSTS)])
        yield {**os.environ, "NODE": assent_node.url, "QUEUE": gid, "PYTHONPATH": paths}


@pytest.mark.parametrize(
    "command",
    [
        "uvicorn orders:api --fd {}",
        "uvicorn orders:asgi --lifespan off --fd {}",
        "gunicorn orders:wsgi --preload --workers 4 -b fd://{}",
    ],
)
def test_each_request_gets_its_own_result(env, gid, command):
    server = Program(command, env)
    paths = [f"{kind}/{gid}-{kind}-{at}" for at in range(12) for kind in ("blocking", "async")]
    try:
        with httpx.Client(base_url=server.url, timeout=120) as http, ThreadPoolExecutor(8) as pool:
            results = list(pool.map(lambda path: http.get(path).text, paths))
    finally:
        server.kill()
        server.socket.close()
    assert results == [json.dumps(path.partition("/")[2]) for path in paths]


def test_each_process_of_a_pool_gets_its_own_result(env, gid):
    gids = [f"{gid}-{at}" for at in range(16)]
    output = subprocess.check_output([sys.executable, "-c", POOL, *gids], env=env, timeout=180)
    assert json.loads(output) == gids * 2


def test_a_loop_that_ends_closes_its_connections(assent_node):
    client = AsyncClient(assent_node.url)
    gc.collect()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", ResourceWarning)
        for _ in range(3):
            assert asyncio.run(client.query("nobody")) is None
        gc.collect()
    assert [one.message for one in caught if one.category is ResourceWarning] == []
    assert len(client._pools[1]._own) == 1


@pytest.mark.parametrize("is_own", [False, True])
def test_a_service_gets_a_user_agent_and_no_other_header_of_the_client(assent_node, gid, is_own):
    seen, to_nodes = [], []
    http = httpx.Client(
        headers={"User-Agent": "shop", "X-Gateway-Key": "secret"},
        event_hooks={
            "request": [lambda request: to_nodes.append(request.headers.get("X-Gateway-Key"))]
        },
    )
    with http, service(lambda request: seen.append(request.headers) or (200, {})) as url:

        @workflow("calls")
        async def calls(flow: Flow, _: None) -> None:
            await flow.call("reserve", url, {}, compensate=NO_COMPENSATION)

        client = Client(assent_node.url, http=http if is_own else None, without_receipts=[url])
        with client, Worker(client, queue=gid, workflows=[calls]):
            client.start_workflow(calls, gid, None, queue=gid).result()
    assert [(one["User-Agent"], one["X-Gateway-Key"]) for one in seen] == [
        ("shop" if is_own else "assent-python", None)
    ]
    assert ("secret" in to_nodes) is is_own


def certificate(name, issuer=None, *, is_ca=True):
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    signer_key, signer = (issuer[0], issuer[1].subject) if issuer else (key, subject)
    now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(1)
    usage = x509.KeyUsage(True, False, False, False, False, is_ca, False, False, False)
    builder = (
        x509.CertificateBuilder(signer, subject, key.public_key(), 1, now - day, now + day)
        .add_extension(x509.BasicConstraints(is_ca, None), True)
        .add_extension(usage, True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer_key.public_key()), False
        )
        .add_extension(
            x509.SubjectAlternativeName([x509.IPAddress(ip_address("127.0.0.1"))]), False
        )
    )
    return key, builder.sign(signer_key, hashes.SHA256())


class BreakingTls(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        os.write(self.connection.fileno(), b"this is no TLS record")


def send_to_service(exchanges):
    return send_blocking(exchanges, is_to_nodes=False)


@pytest.mark.parametrize("issuer", ["public", "private", "unknown"])
def test_a_private_ca_is_trusted_beside_the_public_ones(tmp_path, monkeypatch, issuer):
    pem = serialization.Encoding.PEM
    cas = {name: certificate(name) for name in ("public", "unknown")}
    cas["private"] = certificate("intermediate", certificate("root"))
    for name, (_, ca) in cas.items():
        (tmp_path / name).write_bytes(ca.public_bytes(pem))
    monkeypatch.setattr("certifi.where", lambda: str(tmp_path / "public"))
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "private"))
    key, leaf = certificate("service", cas[issuer], is_ca=False)
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "service").write_bytes(secret + leaf.public_bytes(pem))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "service")
    with ThreadingHTTPServer(("127.0.0.1", 0), BreakingTls) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        url = f"https://127.0.0.1:{server.server_port}"
        try:
            for send in (send_to_service, send_blocking, send_async):
                if issuer == "unknown":
                    with pytest.raises(LostError, match="CERTIFICATE_VERIFY_FAILED") as lost:
                        send([exchange(url, None)])
                else:
                    assert send([exchange(url, None)])[0].status == 501
                    with pytest.raises(LostError) as lost:
                        send([exchange(url)])
                assert lost.value.may_have_arrived is (issuer != "unknown")
        finally:
            server.shutdown()
