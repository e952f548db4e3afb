"""What clients of all protocols share: sessions, their limits and hooks, and the fan-out to players."""
