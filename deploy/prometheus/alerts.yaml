# `promtool test rules alerts_test.yaml` tests each rule.
groups:
  - name: postern
    rules:
      - alert: PosternTargetDown
        expr: up{job="postern"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has not answered Prometheus for a minute"
      - alert: PosternNoLeader
        # Without a leader nothing can be changed, and nobody knows how the places
        # are: their metrics come from the leader.
        expr: postern_cluster_leader_known == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader: a majority of the control-plane nodes must be up and reach each other"
      - alert: PosternPlaceCutOff
        # Every registered place has this metric, whether it lives or not. An edge that
        # is gone for good goes by `postern admin places remove`.
        expr: max by (place, kind) (postern_publish_place_silent_seconds) > 60
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.kind }} {{ $labels.place }} has been silent for {{ $value | humanizeDuration }}: it may serve old data"
      - alert: PosternPlaceBehind
        # DNS places show a version when its names are visible and no cache has an older
        # answer. Under the profiles aws and hostile that takes up to half an hour.
        expr: >
          (max by (place, kind) (postern_publish_place_stale_seconds{kind="edge"}) > 60
          or max by (place, kind) (postern_publish_place_stale_seconds{kind!="edge"}) > 3600)
          unless on (place) max by (place) (postern_publish_place_silent_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.kind }} {{ $labels.place }} answers, but has not shown the newest version for {{ $value | humanizeDuration }}"
      - alert: PosternRejection
        expr: postern_publish_rejection_info == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.place }} can't use {{ $labels.resource }}: {{ $labels.reason }}"
      - alert: PosternPlaceDegraded
        expr: max by (place) (postern_publish_place_degraded) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.place }} is degraded: `postern status` shows the cause"
      - alert: PosternDiskStalls
        expr: postern_cluster_log_write_seconds > 1 or increase(postern_cluster_disk_stalls_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} does not respond in time"
      - alert: PosternDiskFull
        expr: postern_cluster_disk_full_state == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts no writes, because its disk doesn't"
      - alert: PosternCannotCommit
        expr: postern_cluster_commit_stalled_state == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "the leader {{ $labels.instance }} cannot commit writes"
      - alert: PosternStateDiverged
        expr: postern_cluster_diverged_state == 1
        labels: {severity: critical}
        annotations:
          summary: "the state of {{ $labels.instance }} differs from the leader's"
      - alert: PosternContentMissing
        # A node that has just joined or returned lacks content until it has fetched it.
        expr: postern_objects_missing_files > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks content of objects or functions"
      - alert: PosternCertificateEnds
        # Certificates are renewed after two thirds of their life, where the CA's key is.
        # Those from `postern admin certificate` are replaced by hand.
        expr: >
          postern_pki_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          or (postern_edge_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "a certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}: `postern admin certificates` says what to do"
      - alert: PosternCallsNotBelieved
        # Of a key that was rotated in some places only, or somebody who tries.
        expr: sum by (reason) (rate(postern_guard_refusals_total{reason=~"mismatch|unknown_key"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "more than a call a second has been refused for ten minutes: {{ $labels.reason }}"
      - alert: PosternCommitsSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(postern_cluster_commit_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one write in a hundred takes over half a second: look at the nodes' disks"
      - alert: PosternProgrammingSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(postern_publish_programming_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "edges acknowledge versions over a second after their commit"
