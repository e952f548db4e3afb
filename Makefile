# make run       start a node here; ARGS="-c FILE -s section.key=value" go to node.py
# make demo      three nodes and a test stream
# make test      every test but the long ones; as root it installs the programs that they run
# make lint      run ruff and mypy
# make soak      the long tests
# make bench     list the benchmarks; ARGS="fanout -n 100" runs one
# make install   create .venv, without starting a node
.PHONY: run install demo test lint soak bench packages
.SILENT:

# The distribution's Python comes first, because it is built with optimizations that pyenv leaves out.
PYTHONS = /usr/bin/python3 python3 python3.14 python3.13 python3.12 python3.11
NPM = hls-parser@0.16.1 hls.js@1.7.5
PACKAGES = $(if $(shell command -v npm),,npm) ffmpeg rtmpdump redis-server prometheus chromium iproute2 nginx libnginx-mod-rtmp caddy \
	gstreamer1.0-tools gstreamer1.0-libav $(addprefix gstreamer1.0-plugins-,base good bad ugly)

run: .venv/run
	exec .venv/bin/python node.py --next-port $(ARGS)

install: .venv/run

demo: .venv/run
	exec .venv/bin/python tools/demo $(ARGS)

# ARGS="-n 4" saves a third of the time on two cores, but leaves the nodes of tests no time to spare.
test: .venv/test packages .venv/npm
	.venv/bin/pytest -n 2 --dist worksteal $(ARGS)

soak: .venv/test packages .venv/npm
	.venv/bin/pytest -m soak $(ARGS)

bench: .venv/run
	exec .venv/bin/python tools/bench $(ARGS)

lint: .venv/lint
	.venv/bin/ruff check .
	.venv/bin/ruff format --check .
	.venv/bin/mypy

.venv/run: setup.cfg pyproject.toml | .venv/bin/pip
	echo "installing Mediamesh into .venv, which takes about a minute ..."
	.venv/bin/pip install --quiet --disable-pip-version-check --editable .
	touch $@

.venv/test .venv/lint: .venv/run
	.venv/bin/pip install --quiet --disable-pip-version-check --editable ".[$(@F)]"
	touch $@

.venv/npm: Makefile | .venv/bin/pip packages
	npm install --silent --prefix .venv $(NPM) && touch $@ || echo "tests may fail for want of these packages from npm:" $(NPM)

.venv/bin/pip:
	for python in $(PYTHONS); do \
		$$python -c "import ensurepip, sys; sys.exit(sys.version_info < (3, 11))" 2>/dev/null && break; python=; \
	done; \
	test "$$python" || { echo "needs Python 3.11 or newer with venv (on Debian: apt install python3-venv)"; exit 1; }; \
	$$python -m venv .venv

packages:
	missing=$$(for package in $(PACKAGES); do dpkg -s $$package >/dev/null 2>&1 || echo $$package; done); \
	test -z "$$missing" || { \
		test "$$(id -u)" = 0 && apt-get -qq update && \
		DEBIAN_FRONTEND=noninteractive apt-get -qqy install --no-install-recommends $$missing; \
	} || echo "tests may fail for want of these packages:" $$missing
