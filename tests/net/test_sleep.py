import errno

import zmq

from mesh.control.cause import Cause
from mesh.net.peers.monitor import cause_of
from mesh.net.sleep import Sleep


def test_a_sleep_is_logged_and_no_peer_is_blamed_for_hanging_up_during_it(monkeypatch, caplog):
    monkeypatch.setattr("mesh.net.sleep._now", lambda: now)
    monkeypatch.setattr("mesh.net.peers.monitor.sleep", sleep := Sleep())
    blamed = []
    for now in (*range(3), *range(62, 70)):
        if cause_of(zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL, errno.EPIPE, False) is Cause.HUNG_UP_PLAIN:
            blamed.append(now)
        sleep.check()
    assert blamed == [0, 1, 2, 68, 69]
    assert caplog.messages == ["this node was asleep or stopped for 60 s"]
