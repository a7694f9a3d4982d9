# Run by `go test ./test/alerts`.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster is quiet
    interval: 15s
    input_series:
      - {series: 'up{job="postern",instance="n1"}', values: '1x240'}
      - {series: 'postern_cluster_leader_known{instance="n1"}', values: '1x240'}
      - {series: 'postern_cluster_log_write_seconds{instance="n1"}', values: '0.01x240'}
      - {series: 'postern_cluster_disk_stalls_total{instance="n1"}', values: '3x240'}
      - {series: 'postern_publish_place_silent_seconds{instance="n1",kind="edge",place="edge1"}', values: '0.9x240'}
      - {series: 'postern_publish_place_stale_seconds{instance="n1",kind="edge",place="edge1"}', values: '1.9x240'}
      # An authority under the profile aws.
      - {series: 'postern_publish_place_stale_seconds{instance="n1",kind="authority",place="dns1-ns1"}', values: '0+15x100 2x140'}
      - {series: 'postern_publish_place_degraded{instance="n1",place="edge1"}', values: '0x240'}
      - {series: 'postern_pki_certificate_expiry_timestamp_seconds{instance="n1",role="server",id="n1",certificate="role"}', values: '31536000x240'}
      - {series: 'postern_edge_certificate_expiry_timestamp_seconds{instance="edge1"}', values: '0x240'} # not signed yet
    alert_rule_test:
      - {eval_time: 59m, alertname: PosternTargetDown}
      - {eval_time: 59m, alertname: PosternNoLeader}
      - {eval_time: 59m, alertname: PosternPlaceCutOff}
      - {eval_time: 59m, alertname: PosternPlaceBehind}
      - {eval_time: 24m, alertname: PosternPlaceBehind}
      - {eval_time: 59m, alertname: PosternRejection}
      - {eval_time: 59m, alertname: PosternPlaceDegraded}
      - {eval_time: 59m, alertname: PosternDiskStalls}
      - {eval_time: 59m, alertname: PosternCertificateEnds}

  - name: a target is down
    interval: 15s
    input_series:
      - {series: 'up{job="postern",instance="edge1"}', values: '1x4 0x20'}
    alert_rule_test:
      - {eval_time: 90s, alertname: PosternTargetDown}
      - eval_time: 3m
        alertname: PosternTargetDown
        exp_alerts:
          - exp_labels: {severity: critical, job: postern, instance: edge1}
            exp_annotations: {summary: "edge1 has not answered Prometheus for a minute"}

  - name: no leader
    interval: 15s
    input_series:
      - {series: 'postern_cluster_leader_known{instance="n1"}', values: '1x4 0x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PosternNoLeader}
      - eval_time: 2m
        alertname: PosternNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations: {summary: "n1 knows no leader: a majority of the control-plane nodes must be up and reach each other"}

  # edge1 dies. The only other place dies with it, and then the leader changes.
  - name: places are cut off
    interval: 15s
    input_series:
      - {series: 'postern_publish_place_silent_seconds{instance="n1",kind="edge",place="edge1"}', values: '1 1 0+15x12 stale'}
      - {series: 'postern_publish_place_stale_seconds{instance="n1",kind="edge",place="edge1"}', values: '2 2 0+15x12 stale'}
      - {series: 'postern_publish_place_silent_seconds{instance="n2",kind="edge",place="edge1"}', values: '_x14 0+15x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PosternPlaceCutOff}
      - eval_time: 3m
        alertname: PosternPlaceCutOff
        exp_alerts: &cutOff
          - exp_labels: {severity: critical, kind: edge, place: edge1}
            exp_annotations: {summary: "the edge edge1 has been silent for 2m 30s: it may serve old data"}
      - {eval_time: 3m, alertname: PosternPlaceBehind} # one alert is enough
      - eval_time: 6m
        alertname: PosternPlaceCutOff
        exp_alerts: *cutOff

  - name: a place is behind
    interval: 15s
    input_series:
      - {series: 'postern_publish_place_silent_seconds{instance="n1",kind="edge",place="edge1"}', values: '1x300'}
      - {series: 'postern_publish_place_stale_seconds{instance="n1",kind="edge",place="edge1"}', values: '0+15x300'}
      - {series: 'postern_publish_place_silent_seconds{instance="n1",kind="resolver",place="dns1-resolver"}', values: '1x300'}
      - {series: 'postern_publish_place_stale_seconds{instance="n1",kind="resolver",place="dns1-resolver"}', values: '0+15x300'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PosternPlaceBehind}
      - eval_time: 3m
        alertname: PosternPlaceBehind
        exp_alerts:
          - exp_labels: {severity: warning, kind: edge, place: edge1}
            exp_annotations: {summary: "the edge edge1 answers, but has not shown the newest version for 3m 0s"}
      - eval_time: 70m
        alertname: PosternPlaceBehind
        exp_alerts:
          - exp_labels: {severity: warning, kind: edge, place: edge1}
            exp_annotations: {summary: "the edge edge1 answers, but has not shown the newest version for 1h 10m 0s"}
          - exp_labels: {severity: warning, kind: resolver, place: dns1-resolver}
            exp_annotations: {summary: "the resolver dns1-resolver answers, but has not shown the newest version for 1h 10m 0s"}

  - name: a place rejects a resource and is degraded
    interval: 15s
    input_series:
      - {series: 'postern_publish_rejection_info{instance="n1",place="dns1-resolver",resource="vpc/vpc-1",reason="address in use"}', values: '1x40'}
      - {series: 'postern_publish_place_degraded{instance="n1",place="edge1"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 2m
        alertname: PosternRejection
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, place: dns1-resolver, resource: vpc/vpc-1, reason: address in use}
            exp_annotations: {summary: "dns1-resolver can't use vpc/vpc-1: address in use"}
      - {eval_time: 2m, alertname: PosternPlaceDegraded}
      - eval_time: 6m
        alertname: PosternPlaceDegraded
        exp_alerts:
          - exp_labels: {severity: warning, place: edge1}
            exp_annotations: {summary: "edge1 is degraded: `postern status` shows the cause"}

  - name: disks stall, and one is full
    interval: 15s
    input_series:
      - {series: 'postern_cluster_disk_full_state{instance="n3"}', values: '0x4 1x20'}
      - {series: 'postern_cluster_log_write_seconds{instance="n1"}', values: '0x4 0+15x20'}
      - {series: 'postern_cluster_disk_stalls_total{instance="n2"}', values: '0x4 1x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PosternDiskStalls}
      - eval_time: 3m
        alertname: PosternDiskStalls
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "the disk of n1 does not respond in time"}
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations: {summary: "the disk of n2 does not respond in time"}
      - {eval_time: 1m, alertname: PosternDiskFull}
      - eval_time: 3m
        alertname: PosternDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, instance: n3}
            exp_annotations: {summary: "n3 accepts no writes, because its disk doesn't"}

  - name: the leader cannot commit
    interval: 15s
    input_series:
      - {series: 'postern_cluster_commit_stalled_state{instance="n1"}', values: '0x4 1x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PosternCannotCommit}
      - eval_time: 3m
        alertname: PosternCannotCommit
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations: {summary: "the leader n1 cannot commit writes"}

  - name: a state diverges and content is missing
    interval: 1m
    input_series:
      - {series: 'postern_cluster_diverged_state{instance="n2"}', values: '0 0 1x20'}
      - {series: 'postern_objects_missing_files{instance="n1"}', values: '3x22'}
      - {series: 'postern_objects_missing_files{instance="n3"}', values: '9 4 0x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PosternStateDiverged}
      - eval_time: 3m
        alertname: PosternStateDiverged
        exp_alerts:
          - exp_labels: {severity: critical, instance: n2}
            exp_annotations: {summary: "the state of n2 differs from the leader's"}
      - {eval_time: 5m, alertname: PosternContentMissing}
      - eval_time: 12m
        alertname: PosternContentMissing
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations: {summary: "n1 lacks content of objects or functions"}

  # The tests begin at 0 in Unix time.
  - name: certificates end soon
    interval: 1m
    input_series:
      - {series: 'postern_pki_certificate_expiry_timestamp_seconds{instance="dns1",role="dns",id="dns1",certificate="role"}', values: '871200x180'}
      - {series: 'postern_pki_certificate_expiry_timestamp_seconds{instance="dns1",role="dns",id="dns1",certificate="ca"}', values: '315360000x180'}
      - {series: 'postern_edge_certificate_expiry_timestamp_seconds{instance="edge1"}', values: '439200x180'}
    alert_rule_test:
      - eval_time: 2h
        alertname: PosternCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: dns1, role: dns, id: dns1, certificate: role}
            exp_annotations: {summary: "a certificate of dns1 ends in 10d 0h 0m 0s: `postern admin certificates` says what to do"}
          - exp_labels: {severity: warning, instance: edge1}
            exp_annotations: {summary: "a certificate of edge1 ends in 5d 0h 0m 0s: `postern admin certificates` says what to do"}

  - name: calls are refused, and slow
    interval: 15s
    input_series:
      - {series: 'postern_guard_refusals_total{instance="n1",reason="mismatch"}', values: '0+30x100'}
      - {series: 'postern_cluster_commit_seconds_bucket{instance="n1",le="0.5"}', values: '0+1x100'}
      - {series: 'postern_cluster_commit_seconds_bucket{instance="n1",le="1"}', values: '0+10x100'}
      - {series: 'postern_cluster_commit_seconds_bucket{instance="n1",le="+Inf"}', values: '0+10x100'}
      - {series: 'postern_publish_programming_seconds_bucket{instance="n1",le="1"}', values: '0+1x100'}
      - {series: 'postern_publish_programming_seconds_bucket{instance="n1",le="2"}', values: '0+10x100'}
      - {series: 'postern_publish_programming_seconds_bucket{instance="n1",le="+Inf"}', values: '0+10x100'}
    alert_rule_test:
      - eval_time: 20m
        alertname: PosternCallsNotBelieved
        exp_alerts:
          - exp_labels: {severity: warning, reason: mismatch}
            exp_annotations: {summary: "more than a call a second has been refused for ten minutes: mismatch"}
      - eval_time: 20m
        alertname: PosternCommitsSlow
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "one write in a hundred takes over half a second: look at the nodes' disks"}
      - eval_time: 20m
        alertname: PosternProgrammingSlow
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "edges acknowledge versions over a second after their commit"}
