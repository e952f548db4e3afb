"""The sections of the configuration, one frozen dataclass each.

The string under each field is also its comment in configs/reference.toml. A test keeps them equal.
"""

from dataclasses import dataclass, field

from mesh.config import rule
from mesh.config.pattern import Access, Patterns
from mesh.config.weight import LIMITS, SUPPLY, WEIGHTS, Algorithm, Limits, Margin, Policy, Supply, Weights
from mesh.config.worker import Worker
from mesh.config.zone import Costs, Zones


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """The identity and capacity of this node."""

    name: rule.Label = ""
    """The node's name in the API and in redirects; "" uses the host name, or HOST-2 for a second node on one host."""
    zone: rule.Label = ""
    """The zone of this node, like "fra" or "office"; players stay in their own zone while it has room."""
    data_dir: rule.Path = ""
    """Directory for the node's identity and known peers; "" uses a free one in the user's state directory."""
    capacity: rule.Rate = 0
    """The most that this node can send, like "1Gb/s"; "" uses the speed of its fastest network interface."""
    public_url: rule.PublicUrl = ""
    """URL of this node's HTTP behind a proxy or a mapped port, like "https://a.example.com"."""
    drain_s: rule.Seconds = 10.0
    """Seconds that clients have to leave after SIGTERM or `meshctl drain`; the node stops earlier if none are left."""
    workers: rule.Workers = 1
    """Processes that share the ports for clients, because each uses one core; "auto" starts one for each core."""
    worker_ports: rule.Switch = False
    """Whether all clients reach the workers' own HTTP ports; redirects to them save CPU time with many streams."""


@dataclass(frozen=True, slots=True)
class RtmpConfig:
    """RTMP, for publishers and players."""

    listen: rule.Listen = ":1935"
    """Address for RTMP; port 0 uses a free port."""


@dataclass(frozen=True, slots=True)
class HttpConfig:
    """HTTP, for players, publishers, the API and health checks."""

    listen: rule.Listen = ":8080"
    """Address for HTTP; port 0 uses a free port."""
    proxies: rule.Networks = ("127.0.0.0/8", "::1/128")
    """Networks of proxies that are trusted to name the client's address, in a header or by the PROXY protocol."""
    names: rule.Names = ()
    """More host names of this node; a client that uses any other public name does not count as private."""


@dataclass(frozen=True, slots=True)
class TlsConfig:
    """The certificate for HTTPS and RTMPS; the node reads its files again when they change."""

    cert: rule.Path = ""
    """PEM file with the certificate and its chain; "" turns TLS off."""
    key: rule.Path = ""
    """PEM file with the certificate's private key."""


@dataclass(frozen=True, slots=True)
class HttpsConfig:
    """HTTPS, which needs a certificate."""

    listen: rule.Listen = ":8443"
    """Address for HTTPS; port 0 uses a free port."""


@dataclass(frozen=True, slots=True)
class RtmpsConfig:
    """RTMPS, which needs a certificate."""

    listen: rule.Listen = ":1936"
    """Address for RTMPS; port 0 uses a free port."""


@dataclass(frozen=True, slots=True)
class AuthConfig:
    """Which clients may publish, play and administer; docs/security.md explains it."""

    publish: Access = "private"
    """Clients that may publish: "open" is all, "private" those at private addresses, "token" those with a token."""
    play: Access = "open"
    """Clients that may play, with the same values; `stream.patterns` can set both for some streams."""
    read: Access = "private"
    """Clients that may read the API, the dashboard and the metrics, with the same values, or with a token to read."""
    private: rule.Networks = ()
    """More networks that count as private; in a container only these and loopback do, due to address translation."""
    keys: rule.StreamKeys = field(default_factory=dict)
    """Stream keys, like {"live/demo" = "a-long-word"}: publishers send ?token=KEY, and the first match counts."""
    jwks: rule.KeySource = ""
    """File or https URL with the public keys (JWKS) of other token issuers; the node reads it again when it changes."""
    admin: rule.AdminToken = ""
    """Token for API calls that change something from other machines; "" accepts only tokens signed by the mesh."""


@dataclass(frozen=True, slots=True)
class HooksConfig:
    """HTTP callbacks to your own backend, which can refuse clients and log them; docs/security.md explains them."""

    publish: rule.HookUrl = ""
    """URL that the node calls before a client may publish; "" turns this off."""
    play: rule.HookUrl = ""
    """URL that the node calls before a client may play; "" turns this off."""
    events: rule.HookUrl = ""
    """URL that the node calls when a client starts and stops, with its bytes and seconds; "" turns this off."""
    form: rule.HookForm = "srs"
    """Format of the calls: that of srs, mediamtx or nginx (nginx-rtmp)."""
    fail: rule.HookFail = "closed"
    """What happens to clients while the backend does not answer: "closed" refuses them, "open" admits them."""
    secret: rule.AdminToken = ""
    """Key that signs the calls, with HMAC-SHA256 in the header X-Mediamesh-Signature; "" leaves them unsigned."""


@dataclass(frozen=True, slots=True)
class MeshConfig:
    """How nodes find and reach each other."""

    name: rule.Word = "mesh"
    """Only nodes with the same mesh name connect, so one LAN can have several meshes."""
    listen: rule.MeshListen = ":7400"
    """Address for other nodes: control uses this port, gossip the next and media the one after; 0 uses free ports."""
    seeds: rule.Seeds = ()
    """Nodes to contact first, as host or host:port; one that answers is enough, and names are resolved repeatedly."""
    mdns: rule.Switch = True
    """Whether to find nodes on the same LAN by multicast DNS, and nodes on the same host."""
    secret_file: rule.Path = ""
    """File with the mesh's secret, mode 0600, made by `meshctl keygen`; MESH_SECRET can hold the secret itself."""
    insecure: rule.Switch = False
    """Whether to accept nodes at public addresses although the mesh has no secret."""
    advertise: rule.Host = ""
    """Host at which other nodes reach this one, if it is none of its own addresses; "" advertises those."""


@dataclass(frozen=True, slots=True)
class CacheConfig:
    """How much of each stream a node keeps in memory, for players that join or fall behind."""

    seconds: rule.Pause = 10.0
    """Seconds of each stream to keep; whole GOPs are dropped, and a player that is further behind skips ahead."""
    bytes: rule.Size = 32 << 20
    """Memory for one stream; players cannot start within a GOP that is larger."""
    total: rule.Size = 1 << 30
    """Memory for all streams of the node together."""


@dataclass(frozen=True, slots=True)
class RelayConfig:
    """How nodes fetch streams from each other."""

    lag_s: rule.Pause = 3.0
    """Seconds that a node may fall behind the stream it fetches before it skips to the newest keyframe."""


@dataclass(frozen=True, slots=True)
class EgressConfig:
    """How streams are sent to players."""

    pass_min_ms: rule.Millis = 0.0
    """Shortest time between two writes to a player, in milliseconds; a longer one adds delay and saves CPU."""
    pass_max_ms: rule.Millis = 350.0
    """Longest time between two writes under load, in milliseconds; a node that needs more reports that it is full."""


@dataclass(frozen=True, slots=True)
class HlsConfig:
    """How streams are cut into segments for HLS; the settings of the publisher's node apply."""

    segment_s: rule.SegmentLength = 2.0
    """Seconds after which a segment ends at the next keyframe."""
    part_s: rule.PartLength = 0.3
    """Longest part of a segment, in seconds; low-latency players fetch single parts."""
    target_s: rule.TargetLength = 10.0
    """Greatest target duration, in seconds; without a keyframe until then, a segment ends at another frame."""


@dataclass(frozen=True, slots=True)
class LimitsConfig:
    """Limits for clients, so that none of them can exhaust the node."""

    player_lag_s: rule.Pause = 10.0
    """Seconds after which a player is disconnected that accepts no data; a slow player skips ahead instead."""
    message_s: rule.Pause = 30.0
    """Seconds after which a client is disconnected that has begun a message or request and not finished it."""
    memory: rule.Size = 256 << 20
    """Memory for all clients together, besides the streams; beyond it, those that use most are disconnected."""
    publisher_rate: rule.Rate = 200_000_000
    """Highest rate of a publisher, averaged over 5 seconds, like "200Mb/s"; "" is unlimited."""
    connections: rule.Count = 4000
    """RTMP and HTTP connections per client address, or /64 of IPv6; 0 and loopback are unlimited, here and below."""
    publishers: rule.Count = 250
    """Publishers per client address."""
    players: rule.Count = 2500
    """Players per client address; a whole school may share one."""
    joins: rule.Count = 200
    """Requests to publish or play per second and client address."""


@dataclass(frozen=True, slots=True)
class StreamConfig:
    """How long streams outlast their publishers and players, and rules for single streams."""

    linger_s: rule.Seconds = 10.0
    """Seconds that a node keeps fetching a stream without players; fewer where the traffic costs something."""
    hold_s: rule.Seconds = 30.0
    """Seconds that players wait for a publisher whose connection was lost."""
    end_s: rule.Seconds = 2.0
    """Seconds that players stay connected after the publisher has ended the stream, in case it starts again."""
    standby: rule.Switch = False
    """Whether a second publisher of a live stream becomes its standby, on another node, instead of being refused."""
    silence_s: rule.Pause = 5.0
    """Seconds without a frame after which a stream counts as stalled."""
    late_s: rule.Pause = 2.0
    """Seconds by which frames may be later than others of the last minute; beyond them, the stream is degraded."""
    patterns: Patterns = field(default_factory=dict)
    """Settings by stream key, like {"live/*" = {replicas = 1, play = "token"}}; of each, the first match counts."""


@dataclass(frozen=True, slots=True)
class BalanceConfig:
    """Which node serves a client; docs/placement.md explains it."""

    policy: Policy = "weighted"
    """How nodes are compared: weighted, cpuload, bandwidth, players, streams, region, rtt, cost or random."""
    algorithm: Algorithm = "lowest"
    """"lowest" chooses the node with the lowest score, "twochoice" the better of two random ones that are alike."""
    margin: Margin = 0.2
    """Scores that differ by no more than this are equal; then the asked node serves, or a random one."""
    ramp_s: rule.Seconds = 60.0
    """Seconds after its start during which a node gets only a growing share of clients."""
    weights: Weights = field(default_factory=lambda: dict(WEIGHTS))
    """Weight of each term in the score, for the policy `weighted`; terms that are left out keep these weights."""
    supply: Supply = field(default_factory=lambda: dict(SUPPLY))
    """Weight of each term when a node chooses where to fetch a stream; terms left out keep these weights."""
    limits: Limits = field(default_factory=lambda: dict(LIMITS))
    """When a node is full: shares of its resources, milliseconds of event loop lag, players (0 is unlimited)."""
    redirect: rule.Switch = True
    """Whether HTTP clients are redirected; if not, the asked node fetches every stream itself."""
    zones: Zones = field(default_factory=dict)
    """Zone of each client network or place, like {"10.1.0.0/16" = "fra", "country:DE" = "ams"}; the smallest counts."""
    geoip: rule.Path = ""
    """GeoIP database (.mmdb) that gives the city, country and continent of an address for `zones`; "" uses none."""
    cost: Costs = field(default_factory=dict)
    """Cost of traffic between zones, like {"fra>ams" = 0.5}, for both directions; by default 1, and 0 within a zone."""

    def __post_init__(self) -> None:
        # Entries that the operator has not set keep their defaults.
        for name, defaults in (("weights", WEIGHTS), ("supply", SUPPLY), ("limits", LIMITS)):
            object.__setattr__(self, name, {**defaults, **getattr(self, name)})


@dataclass(frozen=True, slots=True)
class LogConfig:
    """What the node writes to standard error."""

    level: rule.LogLevel = "info"
    """The lowest level that is written: debug, info, warning or error."""
    format: rule.LogFormat = "text"
    """Format of a line: "text" for people, "json" for programs."""


@dataclass(frozen=True, slots=True)
class RedisConfig:
    """A copy of the mesh's state for other tools, also used when all nodes restart; no node depends on it."""

    url: rule.RedisUrl = ""
    """URL of the Redis server: redis://, rediss:// or unix://, with user, password and database; "" uses none."""
    prefix: rule.Label = ""
    """Prefix of all keys in Redis, which separates meshes; "" uses the name of the mesh."""


@dataclass(frozen=True, slots=True)
class Config:
    """A whole configuration. Every section has defaults."""

    node: NodeConfig = NodeConfig()
    rtmp: RtmpConfig = RtmpConfig()
    http: HttpConfig = HttpConfig()
    tls: TlsConfig = TlsConfig()
    https: HttpsConfig = HttpsConfig()
    rtmps: RtmpsConfig = RtmpsConfig()
    auth: AuthConfig = AuthConfig()
    hooks: HooksConfig = HooksConfig()
    mesh: MeshConfig = MeshConfig()
    cache: CacheConfig = CacheConfig()
    relay: RelayConfig = RelayConfig()
    egress: EgressConfig = EgressConfig()
    hls: HlsConfig = HlsConfig()
    limits: LimitsConfig = LimitsConfig()
    stream: StreamConfig = StreamConfig()
    balance: BalanceConfig = BalanceConfig()
    log: LogConfig = LogConfig()
    redis: RedisConfig = RedisConfig()
    given: frozenset[str] = field(default=frozenset(), compare=False)
    """The keys that were set explicitly, also to their default value."""
    next_port: bool = field(default=False, compare=False)
    """Whether to listen on the next free port if a default port is in use; `make run` sets this."""
    worker: Worker | None = field(default=None, compare=False, repr=False)
    """Which worker this is, if the host has more than one."""
    secrets: tuple[str, ...] = field(default=(), repr=False)
    """The secrets in MESH_SECRET; `read_secrets` also reads `mesh.secret_file`."""

    def may_move(self, key: str) -> bool:
        """Whether the node may listen on the next free port if the port of this key is in use."""
        return self.next_port and key not in self.given
