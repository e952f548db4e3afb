"""Links: measures the connection to each peer, and reports some of the results in every heartbeat."""

from collections.abc import Mapping

from msgspec.structs import replace

from mesh.gossip.member import Link
from mesh.gossip.memberlist import MemberList, Peer
from mesh.gossip.message import Heartbeat, Ping, Pong

REPORTED = 4
"""Links in one heartbeat; all links are reported in turn."""
EVERY = 2
"""Heartbeats between two pings."""
SMOOTHING = 8
"""An RTT above the average gets the weight 1/SMOOTHING; a lower one replaces it, as queues only lengthen the way."""
STEADY = 8
"""The difference between two successive round trips gets the weight 1/STEADY in the average jitter."""


class Links:
    """Round-trip times, jitter, losses and clock offsets, from one ping at every other heartbeat."""

    def __init__(self, members: MemberList) -> None:
        self.epoch_ms = 0.0
        """The wall clock's time at 0 of the monotonic clock, in ms since 1970."""
        self._members = members
        self._pings: dict[str, tuple[int, float]] = {}
        self._last: dict[str, float] = {}
        """The latest round trip to each peer, in ms."""
        self._turn = 0

    def ping(self, peer: Peer, now: float) -> None:
        """Send a ping to this peer."""
        nonce = self._members.random.getrandbits(32)
        self._pings[peer.id] = nonce, now
        self._members.send(peer, Ping(nonce))

    def answer(self, peer: Peer, ping: Ping, now: float) -> None:
        """Answer a ping."""
        self._members.send(peer, Pong(ping.nonce, self._clock_ms(now)))

    def pong(self, peer: Peer, pong: Pong, now: float) -> bool:
        """Measure the link by the answer to a ping; return False if it does not belong to the latest ping."""
        nonce, sent = self._pings.get(peer.id, (None, now))
        if pong.nonce != nonce:
            return False
        del self._pings[peer.id]
        rtt = 1000 * (now - sent)
        old = self._members.links.get(peer.id, Link(rtt, 0.0))
        jitter = old.jitter_ms + (abs(rtt - self._last.get(peer.id, rtt)) - old.jitter_ms) / STEADY
        self._last[peer.id] = rtt
        smooth = min(rtt, old.rtt_ms + (rtt - old.rtt_ms) / SMOOTHING)
        # The way back is assumed to take half of the round trip, which is more exact for short ones.
        offset = pong.clock_ms - self._clock_ms((sent + now) / 2)
        offset_ms = old.offset_ms + (offset - old.offset_ms) / (SMOOTHING if rtt > smooth else 1)
        loss = round(peer.arrivals.loss, 3)
        self._members.links[peer.id] = Link(smooth, loss, round(jitter, 3), old.bps, round(offset_ms, 1))
        return True

    def carry(self, bps: Mapping[str, int]) -> None:
        """Store how many bits per second the streams from each peer have at present."""
        for id, link in self._members.links.items():
            if link.bps != (now := bps.get(id, 0)):
                self._members.links[id] = link._replace(bps=now)

    def tell(self, heartbeat: Heartbeat, now: float) -> Heartbeat:
        """Ping the next peer if it is time to, and add some of the links to this heartbeat."""
        self._last = {id: rtt for id, rtt in self._last.items() if id in self._members.links}
        peers = [peer for peer in self._members.living() if peer.route]
        if not peers:
            return heartbeat
        self._turn += 1
        if self._turn % EVERY == 0:
            self.ping(peers[self._turn // EVERY % len(peers)], now)
        reported = [peers[(REPORTED * self._turn + n) % len(peers)].id for n in range(min(REPORTED, len(peers)))]
        links = [(id, self._members.links[id]) for id in reported if id in self._members.links]
        rows = [(bytes.fromhex(id), int(100 * link.rtt_ms), int(1000 * link.loss)) for id, link in links]
        ways = [(int(100 * link.jitter_ms), link.bps // 1000) for _, link in links]
        return replace(heartbeat, links=tuple(rows), ways=tuple(ways))

    def _clock_ms(self, now: float) -> int:
        return int(self.epoch_ms + 1000 * now)
