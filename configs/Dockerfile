# A node in a container. From the top of a checkout:
#
#   docker build -f configs/Dockerfile -t mediamesh .
#   docker run --network host -v mediamesh:/state -e MESH_AUTH_PRIVATE=192.168.1.0/24 mediamesh
#
# In a container, only the networks in MESH_AUTH_PRIVATE may publish without a token: name your LAN there.
# With the host's network a node finds the others of a LAN by itself. configs/compose.yaml shows it with mapped ports.

FROM python:3.13-slim AS build
WORKDIR /source
COPY setup.cfg pyproject.toml README.md configs/requirements.lock ./
COPY mesh mesh
RUN python -m venv /opt/mediamesh \
    && /opt/mediamesh/bin/pip install --no-cache-dir --require-hashes -r requirements.lock \
    && /opt/mediamesh/bin/pip install --no-cache-dir --no-deps .

FROM python:3.13-slim
RUN useradd --uid 10000 --create-home mediamesh && install -d -o mediamesh /state
COPY --from=build /opt/mediamesh /opt/mediamesh
ENV PATH=/opt/mediamesh/bin:$PATH MESH_NODE_DATA_DIR=/state
USER mediamesh
VOLUME /state
# RTMP, HTTP, and what other nodes connect to
EXPOSE 1935 8080 7400-7402
HEALTHCHECK --interval=10s --timeout=3s --start-period=15s \
    CMD ["python", "-c", "import urllib.request as r; r.urlopen('http://127.0.0.1:8080/livez', timeout=2)"]
# SIGTERM drains the node for node.drain_s; give it that time with --stop-timeout.
ENTRYPOINT ["mediamesh"]
