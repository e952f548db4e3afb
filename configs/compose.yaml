# Three nodes in containers on one host, each with ports of its own:
#
#   HOST=the-name-of-this-host docker compose -f configs/compose.yaml up --build
#
# Publish to rtmp://HOST:1935/live/demo, :1936 or :1937, and watch at http://HOST:8080, :8081 or :8082.

x-node: &node
  build: {context: .., dockerfile: configs/Dockerfile}
  stop_grace_period: 20s
  environment: &settings
    # Containers see all clients at the address of the bridge, so all may publish and read the API. On the internet,
    # set MESH_SECRET, and MESH_AUTH_PUBLISH and MESH_AUTH_READ to "token".
    MESH_AUTH_PUBLISH: open
    MESH_MESH_SEEDS: a
    MESH_MESH_MDNS: "false"

services:
  a:
    <<: *node
    hostname: a
    environment: {<<: *settings, MESH_NODE_PUBLIC_URL: "http://${HOST:-localhost}:8080"}
    ports: ["1935:1935", "8080:8080"]
    volumes: ["a:/state"]
  b:
    <<: *node
    hostname: b
    environment: {<<: *settings, MESH_NODE_PUBLIC_URL: "http://${HOST:-localhost}:8081", MESH_RTMP_LISTEN: ":1936"}
    ports: ["1936:1936", "8081:8080"]
    volumes: ["b:/state"]
  c:
    <<: *node
    hostname: c
    environment: {<<: *settings, MESH_NODE_PUBLIC_URL: "http://${HOST:-localhost}:8082", MESH_RTMP_LISTEN: ":1937"}
    ports: ["1937:1937", "8082:8080"]
    volumes: ["c:/state"]

volumes: {a: , b: , c: }
