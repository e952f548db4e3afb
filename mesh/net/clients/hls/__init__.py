"""HLS for players: its routes and sessions, and the segments of each stream. Its rules are in `mesh.hls`."""
