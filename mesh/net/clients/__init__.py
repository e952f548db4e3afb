"""The protocols of clients: RTMP, HTTP, WebSocket and HLS, with and without TLS."""
