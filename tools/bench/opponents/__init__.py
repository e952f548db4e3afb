"""The programs with which a node is compared: other servers, and loops that do the least possible."""
