"""Console: what a node tells its operator: its URLs when it is ready, and the changes of other nodes."""

import logging
from time import monotonic, time

from mesh.access.rules import Rules, Visitor
from mesh.control.url import ClientPath, node_url
from mesh.errors import NotAllowed
from mesh.gossip.bucket import TokenBucket
from mesh.gossip.event import Event, MemberChanged
from mesh.gossip.member import Status
from mesh.gossip.tables import Tables

logger = logging.getLogger("mesh.node")

NEWS = 0.5, 100
"""How many changes of other nodes are logged per second, and at once. The rest is logged at the level "debug"."""


def greeting(mesh: str, tables: Tables, rules: Rules) -> str:
    """The URLs for publishing and watching at this node of the mesh with this name, in a few lines."""
    me, name = tables.members[tables.me], tables.host_name(tables.me)
    host, refusal = next(iter(me.metadata.addresses), "127.0.0.1"), ""
    rtmp, http = (node_url(me, scheme, tables, ClientPath(host, secure=True)) for scheme in ("rtmp", "http"))
    met = {tables.host_name(it.id) for it in tables.listed() if it.status.living} - {name}
    try:
        rules.admit(Visitor("publish", "live/NAME", host), time())
    except NotAllowed as error:
        refusal = f"\n             but {error}"
    return (
        f"{name} is a node of {mesh!r}\n"
        f"  publish    {rtmp}/live/NAME  (OBS: server {rtmp}/live, stream key NAME){refusal}\n"
        f"  watch      {http}/watch/live/NAME  (HLS: {http}/live/NAME.m3u8)\n"
        f"  dashboard  {http}/  (this node has met {', '.join(sorted(met)) or 'nobody yet'})"
    )


class MemberLog:
    """Logs the changes of other nodes."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._news = TokenBucket(*NEWS, 0.0)

    def on_event(self, event: Event) -> None:
        """Log a node's new status, and warn if it has the same name as this one. The other one warns too."""
        tables = self._tables
        if not isinstance(event, MemberChanged) or event.id == tables.me or not event.new:
            return
        before, member, me, name = event.old, event.new, tables.members[tables.me], tables.display_name(event.id)
        if member.status.living and not (before and before.status.living) and member.name == me.name:
            says = "the node at %s is called %s too: for meshctl it is %s, and this one %s; node.name changes that"
            logger.warning(says, member.address, me.name, name, tables.display_name(me.id))
        if member.status != Status.JOINING and (before is None or before.status != member.status):
            level = logging.INFO if self._news.take(monotonic()) else logging.DEBUG
            logger.log(level, "%s is %s", f"{name} at {member.address}" if member.address else name, member.status)
