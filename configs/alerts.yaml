# Alerts for Prometheus, for one mesh whose nodes it scrapes as job "mediamesh". docs/production.md has an example.

groups:
  - name: mediamesh
    rules:
      - alert: NodeDown
        expr: up{job="mediamesh"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Its players and publishers continue at other nodes."
      - alert: MeshSplit
        expr: sum by (instance) (mesh_members{status=~"alive|draining"}) / count by (instance) (mesh_node_info) < scalar(count(mesh_node_info))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not see all nodes that Prometheus sees: `meshctl doctor` on it shows why."
      - alert: StreamGone
        expr: max by (stream) (max_over_time(mesh_stream_players{stream!=""}[10m])) > 0 unless on (stream) mesh_stream_bits_per_second
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.stream }} had players, and has no publisher any more. Name here the streams that must always be live."
      - alert: CertificateExpires
        expr: min by (instance) (mesh_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}: its renewal does not work."
      - alert: CertificateExpired
        expr: min by (instance) (mesh_certificate_expiry_timestamp_seconds) < time()
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has expired: clients refuse HTTPS and RTMPS."
      - alert: HookFails
        expr: sum by (instance, hook) (rate(mesh_hook_failures_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The backend of hooks.{{ $labels.hook }} fails for {{ $labels.instance }}: the node's log says how."
      - alert: RedisBehind
        expr: max by (instance) (mesh_redis_lag_seconds) > 30
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not written to Redis for {{ $value | humanizeDuration }}. Streams are not affected."
      - alert: NodeBusy
        expr: max by (instance) (mesh_loop_lag_seconds) > 0.2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} late with everything: it needs a faster core or fewer clients."
      - alert: RelayLate
        expr: max by (instance) (mesh_relay_lag_seconds) > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets or sends a stream {{ $value | humanizeDuration }} late: `meshctl quality` shows which."
      - alert: StreamLate
        expr: max by (instance, stream) (mesh_stream_degraded) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.stream }} arrives late at {{ $labels.instance }}: its publisher or the link to this node is too slow."
      - alert: PlayersSkip
        expr: sum by (instance) (rate(mesh_player_skips_total[5m])) * 60 > 0.1 * sum by (instance) (mesh_players)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One in ten players of {{ $labels.instance }} skips frames each minute: its uplink may be full."
      - alert: ClientsRefused
        expr: sum by (instance, reason) (rate(mesh_refusals_total[5m])) * 60 > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} clients a minute: {{ $labels.reason }}."
      - alert: ErrorsInCode
        expr: sum by (instance) (increase(mesh_errors_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has met an unexpected error, which is in its log. Please report it."
