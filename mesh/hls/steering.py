"""Content steering: tells a player at which nodes it can continue if its own one fails (RFC 8216bis, 7).

Every few seconds the player asks another node than the one that serves it, so it also gets an answer after a failure.
The multivariant playlist lists both nodes, because Shaka Player is not steered with a single one.
"""

import json
from collections.abc import Mapping, Sequence

TTL_S = 5
"""How often a player asks, in seconds."""
VARIANT = "live"
"""The stable id of the only variant, by which a player finds it at another node."""


def steering_tag(uri: str, pathway: str) -> str:
    """The line of a multivariant playlist with the `uri` of the steering manifest and the name of the serving node."""
    return f'#EXT-X-CONTENT-STEERING:SERVER-URI="{uri}",PATHWAY-ID="{pathway}"\n'


def steering_manifest(pathways: Mapping[str, str], first: Sequence[str], listed: Sequence[str]) -> str:
    """The steering manifest, with the URI of the media playlist at each node, by the node's name.

    The player prefers the nodes in `first`. Its multivariant playlist has the `listed` ones, and the others are clones.
    """
    clones = [
        {"BASE-ID": listed[0], "ID": name, "URI-REPLACEMENT": {"PER-VARIANT-URIS": {VARIANT: uri}}}
        for name, uri in pathways.items()
        if name not in listed
    ]
    priority = list(dict.fromkeys([*first, *pathways]))
    return json.dumps({"VERSION": 1, "TTL": TTL_S, "PATHWAY-PRIORITY": priority, "PATHWAY-CLONES": clones})
