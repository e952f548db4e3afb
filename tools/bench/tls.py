"""TLS: measures the CPU time of a player with TLS, compared with one without it in the same run."""

import selectors
import socket
import ssl
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import click
from rich.console import Console

from tools.bench.load.process import cost
from tools.bench.stage import STREAM, live, publishing
from tools.bench.table import titled
from tools.testbed.certificate import certify
from tools.testbed.cluster import Cluster, Node, wait_until
from tools.testbed.ports import free_ports

SETTLE_S = 1.5
REQUEST = f"GET /{STREAM}.flv HTTP/1.1\r\nHost: localhost:%d\r\n\r\n"


def _player(port: int, context: ssl.SSLContext | None) -> socket.socket:
    """Connect and request the stream. What arrives is not decrypted, which saves CPU time for the node."""
    sock = socket.create_connection(("127.0.0.1", port))
    request = (REQUEST % port).encode()
    if context is None:
        sock.sendall(request)
        return sock
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing, server_hostname="localhost")
    while True:
        try:
            tls.do_handshake()
            break
        except ssl.SSLWantReadError:
            sock.sendall(outgoing.read())
            incoming.write(sock.recv(1 << 16))
    tls.write(request)
    sock.sendall(outgoing.read())
    return sock


@contextmanager
def _playing(node: Node, port: int, context: ssl.SSLContext | None, count: int) -> Iterator[None]:
    """Play the stream with `count` players during the block."""
    selector, over = selectors.DefaultSelector(), threading.Event()

    def read() -> None:
        buffer = bytearray(1 << 18)
        while not over.is_set():
            for key, _ in selector.select(0.1):
                key.fileobj.recv_into(buffer)  # type: ignore[union-attr]
            time.sleep(0.005)

    thread = threading.Thread(target=read)
    thread.start()
    players = []
    for _ in range(count):
        players.append(_player(port, context))
        selector.register(players[-1], selectors.EVENT_READ)
    try:
        wait_until(lambda: node.metric("mesh_players") >= count, f"{count} players")
        yield
    finally:
        over.set()
        thread.join()
        for player in players:
            player.close()
        wait_until(lambda: node.metric("mesh_players") == 0, "no players")


def _cpu_us(node: Node, port: int, context: ssl.SSLContext | None, count: int, seconds: float) -> float:
    """The CPU time of the node, in µs per player and second."""
    with _playing(node, port, context, count):
        time.sleep(SETTLE_S)
        before, began = cost(node.pid).cpu_s, time.monotonic()
        time.sleep(seconds)
        return (cost(node.pid).cpu_s - before) * 1e6 / (time.monotonic() - began) / count


@click.command()
@click.option("-n", "count", default=300, show_default=True, help="Players.")
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=3.0, show_default=True, help="Of each run.")
@click.option("--kbps", default=2100, show_default=True)
def tls(count: int, runs: int, seconds: float, kbps: int) -> None:
    """How much CPU time does TLS add to a player?"""
    with tempfile.TemporaryDirectory() as directory:
        files, port = certify(Path(directory)), free_ports()
        context = ssl.create_default_context(cafile=files["tls__cert"])
        listen = {"https__listen": f"127.0.0.1:{port}", "rtmps__listen": f"127.0.0.1:{free_ports()}"}
        with Cluster(Path(directory), **listen, **files) as cluster:
            (node,) = cluster.start("a")
            with publishing(f"{node.rtmp}/{STREAM}", "--kbps", kbps):
                live(node)
                pairs = [
                    (
                        _cpu_us(node, node.http_port, None, count, seconds),
                        _cpu_us(node, port, context, count, seconds),
                    )
                    for _ in range(runs)
                ]
    plain, secure = (statistics.median(column) for column in zip(*pairs, strict=True))
    table = titled("µs of CPU per player and second", ">players", ">plain", ">TLS", ">ratio")
    table.add_row(str(count), f"{plain:.0f}", f"{secure:.0f}", f"{secure / plain:.2f}")
    Console().print(table)
