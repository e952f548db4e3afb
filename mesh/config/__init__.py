"""One frozen dataclass per section of the configuration, read from TOML, the environment and -s.

Each mistake raises a `ConfigError` of one line, which names the key, its source and the expected value.
"""

from mesh.config.rule import MESH_PORT, Address
from mesh.config.secret import read_secrets
from mesh.config.section import (
    AuthConfig,
    BalanceConfig,
    CacheConfig,
    Config,
    EgressConfig,
    HlsConfig,
    HooksConfig,
    HttpConfig,
    LimitsConfig,
    LogConfig,
    MeshConfig,
    NodeConfig,
    RedisConfig,
    RelayConfig,
    RtmpConfig,
    StreamConfig,
    TlsConfig,
)
from mesh.config.settings import Settings
from mesh.config.source import changes, load
from mesh.config.worker import Inboxes, Worker

__all__ = [
    "MESH_PORT",
    "Address",
    "AuthConfig",
    "BalanceConfig",
    "CacheConfig",
    "Config",
    "EgressConfig",
    "HlsConfig",
    "HooksConfig",
    "HttpConfig",
    "Inboxes",
    "LimitsConfig",
    "LogConfig",
    "MeshConfig",
    "NodeConfig",
    "RedisConfig",
    "RelayConfig",
    "RtmpConfig",
    "Settings",
    "StreamConfig",
    "TlsConfig",
    "Worker",
    "changes",
    "load",
    "read_secrets",
]
