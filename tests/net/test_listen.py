import socket

import pytest

from mesh.errors import ConfigError
from mesh.net.listen import begin, bind, listen, port_of


def test_port_0_takes_a_free_port() -> None:
    with listen("http.listen", "127.0.0.1:0") as listener:
        assert port_of(listener) > 0
        with socket.create_connection(("127.0.0.1", port_of(listener)), timeout=120):
            pass


def test_a_taken_port_is_an_error_that_names_the_port_and_the_key() -> None:
    with listen("http.listen", "127.0.0.1:0") as first:
        port = port_of(first)
        with pytest.raises(ConfigError, match=rf"http.listen: cannot listen on port {port} .*in use"):
            listen("http.listen", f"127.0.0.1:{port}")


def test_the_next_free_port_is_taken_if_that_is_allowed_and_the_log_warns(caplog: pytest.LogCaptureFixture) -> None:
    first = listen("http.listen", "127.0.0.1:0")
    with first, listen("http.listen", f"127.0.0.1:{port_of(first)}", roam=True) as second:
        assert port_of(first) < port_of(second) <= port_of(first) + 19
        (line,) = caplog.records
        assert line.levelname == "WARNING" and line.getMessage().endswith(f"listening on {port_of(second)}")


def test_an_address_that_is_not_ours_is_an_error_at_once() -> None:
    with pytest.raises(ConfigError, match=r"rtmp\.listen: cannot listen on port 1935"):
        listen("rtmp.listen", "192.0.2.1:1935", roam=True)


def test_no_host_means_every_address() -> None:
    listener = listen("http.listen", ":0")
    with listener, socket.create_connection(("127.0.0.1", port_of(listener)), timeout=120):
        pass


@pytest.mark.parametrize(("patience_s", "gone_ms"), [(10, 20_000), (60, 120_000)])
def test_a_client_whose_host_is_gone_is_given_up(patience_s: float, gone_ms: int) -> None:
    """Though not before a player would be who takes no byte."""
    listener = listen("rtmp.listen", "127.0.0.1:0", patience_s=patience_s)
    with (
        listener,
        socket.create_connection(("127.0.0.1", port_of(listener)), timeout=120),
        listener.accept()[0] as sock,
    ):
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE) == 1
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE) == 10
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT) == gone_ms


def test_the_clients_of_a_shared_port_reach_only_a_socket_that_listens() -> None:
    with bind("http.listen", ":0", 0, shared=True) as starting:
        port = port_of(starting)
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", port), timeout=120)
        with bind("http.listen", f":{port}", 0, shared=True) as ready:
            begin("http.listen", ready).settimeout(20)
            for _ in range(30):
                with socket.create_connection(("127.0.0.1", port), timeout=120):
                    ready.accept()[0].close()
            with pytest.raises(ConfigError, match=rf"http.listen: cannot listen on port {port} .*in use"):
                bind("http.listen", f":{port}", 0, shared=False)
