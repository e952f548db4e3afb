"""Settings: the configuration that is in force, of which some keys can change while the node runs."""

import logging
from dataclasses import replace

from mesh.config.section import Config
from mesh.config.source import changes

logger = logging.getLogger("mesh.node")


class Settings:
    """The one place with a node's configuration. Parts whose keys can change read `config` each time they need it."""

    def __init__(self, config: Config) -> None:
        self.config = config

    def update(self, config: Config) -> None:
        """Use those keys of another configuration that can change, and log which others need a restart."""
        old = self.config
        balance = replace(config.balance, geoip=old.balance.geoip)
        stream = replace(old.stream, patterns=config.stream.patterns)
        auth = replace(config.auth, admin=old.auth.admin, jwks=old.auth.jwks, private=old.auth.private)
        self.config = replace(old, log=config.log, balance=balance, stream=stream, auth=auth)
        applied, waiting = changes(old, self.config), changes(self.config, config)
        if applied or not waiting:
            logger.info("read the configuration again: %s changed", ", ".join(applied) or "nothing")
        if waiting:
            logger.warning("read the configuration again: %s changed, which takes a restart", ", ".join(waiting))
