# Run with: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: a healthy cluster, whose nodes are restarted one after the other
    interval: 30s
    input_series:
      - {series: 'up{job="balsa", instance="n1"}', values: '1 0 1x50'}
      - {series: 'up{job="balsa", instance="n2"}', values: '1 1 0 1x49'}
      - {series: 'balsa_ready{job="balsa", instance="n1"}', values: '1 _ 0 0 1x48'}
      - {series: 'balsa_ready{job="balsa", instance="n2"}', values: '1 1 _ 0 0 1x47'}
      - {series: 'balsa_raft_has_leader{job="balsa", instance="n1"}', values: '1 _ 1x10 0 1x38'}
      - {series: 'balsa_raft_has_leader{job="balsa", instance="n2"}', values: '1 0 _ 1x9 0 1x38'}
      - {series: 'balsa_raft_voters{job="balsa", instance="n2"}', values: '3x52'}
      - {series: 'balsa_failures_tolerated{job="balsa", instance="n2"}', values: '1 _ 0 0 1x48'}
      - {series: 'balsa_raft_oldest_write_seconds{job="balsa", instance="n1"}', values: '0 0.1x51'}
      - {series: 'balsa_log_sync_duration_seconds_bucket{job="balsa", instance="n1", le="0.01"}', values: '0+999x51'}
      - {series: 'balsa_log_sync_duration_seconds_bucket{job="balsa", instance="n1", le="+Inf"}', values: '0+1000x51'}
      - {series: 'balsa_storage_available_bytes{job="balsa", instance="n1"}', values: '4e9x52'}
      - {series: 'balsa_storage_size_bytes{job="balsa", instance="n1"}', values: '20e9x52'}
      - {series: 'balsa_certificate_expiry_timestamp_seconds{job="balsa", instance="n1"}', values: '3e6x52'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[25m])', eval_time: 25m}

  - name: a single node cannot tolerate a failure, and grows to three voters
    interval: 30s
    input_series:
      - {series: 'balsa_raft_voters{job="balsa", instance="n1"}', values: '1x20 2 3x20'}
      - {series: 'balsa_failures_tolerated{job="balsa", instance="n1"}', values: '0x21 1x20'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m}

  - name: a lost voter is removed after five minutes, and replaced ten minutes later
    interval: 30s
    input_series:
      - {series: 'balsa_raft_voters{job="balsa", instance="n1"}', values: '3x9 2x19 3x10'}
      - {series: 'balsa_failures_tolerated{job="balsa", instance="n1"}', values: '0x29 1x10'}
    alert_rule_test:
      - {alertname: BalsaOnlyTwoVoters, eval_time: 4m}
      - {alertname: BalsaNoFailureTolerated, eval_time: 10m}
      - alertname: BalsaOnlyTwoVoters
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: balsa, severity: warning}
            exp_annotations:
              summary: "The cluster has only two voters. If either fails, writes stop."
              action: "Add a third node. If you want only two, silence this alert."
              runbook: docs/run/operations.md#adding-a-node
      - {alertname: BalsaOnlyTwoVoters, eval_time: 16m}

  - name: one of three voters fails after one minute, and another one after 15 minutes
    interval: 30s
    input_series:
      - {series: 'up{job="balsa", instance="n1"}', values: '1x60'}
      - {series: 'up{job="balsa", instance="n2"}', values: '1x1 0x58'}
      - {series: 'up{job="balsa", instance="n3"}', values: '1x29 0x30'}
      - {series: 'balsa_raft_has_leader{job="balsa", instance="n1"}', values: '1x29 0x30'}
      - {series: 'balsa_raft_has_leader{job="balsa", instance="n2"}', values: '1x1 stale'}
      - {series: 'balsa_raft_has_leader{job="balsa", instance="n3"}', values: '1x29 stale'}
      - {series: 'balsa_raft_voters{job="balsa", instance="n1"}', values: '3x60'}
      - {series: 'balsa_failures_tolerated{job="balsa", instance="n3"}', values: '1x1 0x27 stale'}
    alert_rule_test:
      - {alertname: BalsaNoLeader, eval_time: 14m}
      - alertname: BalsaNoFailureTolerated
        eval_time: 14m
        exp_alerts:
          - exp_labels: {job: balsa, severity: warning}
            exp_annotations:
              summary: "The cluster cannot tolerate the failure of another voter."
              action: "balsa status shows which voter has a problem, and whether writes work. If the voter is permanently lost, replace it: removing it is not enough. If it is only catching up, keep the other nodes running."
              runbook: docs/run/recovery.md#following-the-advice
      - alertname: BalsaNodeNotReady
        eval_time: 14m
        exp_alerts:
          - exp_labels: {job: balsa, instance: n2, severity: warning}
            exp_annotations:
              summary: "The node at n2 is unreachable or not ready."
              action: "Start the node again, or replace it, if it is permanently lost. If it runs, balsa status shows what it is waiting for."
              runbook: docs/run/recovery.md#following-the-advice
      - alertname: BalsaNoLeader
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: balsa, severity: critical}
            exp_annotations:
              summary: "Writes fail: there is no leader."
              action: "Start the voters that are unreachable: balsa status names them. The cluster then elects a leader by itself."
              runbook: docs/run/recovery.md#following-the-advice

  - name: no node responds
    interval: 30s
    input_series:
      - {series: 'up{job="balsa", instance="n1"}', values: '0x10'}
      - {series: 'up{job="balsa", instance="n2"}', values: '0x10'}
    promql_expr_test:
      - expr: ALERTS{alertname="BalsaNoLeader", alertstate="firing"}
        eval_time: 5m
        exp_samples: [{labels: 'ALERTS{alertname="BalsaNoLeader", alertstate="firing", job="balsa", severity="critical"}', value: 1}]

  - name: one disk is slow, one has stopped, and one is nearly full
    interval: 30s
    input_series:
      - {series: 'balsa_log_sync_duration_seconds_bucket{job="balsa", instance="n1", le="0.1"}', values: '0+90x30'}
      - {series: 'balsa_log_sync_duration_seconds_bucket{job="balsa", instance="n1", le="0.3"}', values: '0+100x30'}
      - {series: 'balsa_log_sync_duration_seconds_bucket{job="balsa", instance="n1", le="+Inf"}', values: '0+100x30'}
      - {series: 'balsa_raft_oldest_write_seconds{job="balsa", instance="n1"}', values: '0x30'}
      - {series: 'balsa_raft_oldest_write_seconds{job="balsa", instance="n2"}', values: '0+30x30'}
      - {series: 'balsa_storage_available_bytes{job="balsa", instance="n3"}', values: '2684354560x30'} # 2.5 GiB
      - {series: 'balsa_storage_size_bytes{job="balsa", instance="n3"}', values: '20e9x30'}
    alert_rule_test:
      - alertname: BalsaSlowDisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: balsa, instance: n1, severity: warning}
            exp_annotations:
              summary: "The disk of the node at n1 needs 280ms to store a write."
              action: "Check the disk of the node. If the disk works again, the node continues by itself. Replace the node, if its disk is broken."
              runbook: docs/run/recovery.md#slow-disks
          - exp_labels: {job: balsa, instance: n2, severity: warning}
            exp_annotations:
              summary: "The disk of the node at n2 needs 10m 0s to store a write."
              action: "Check the disk of the node. If the disk works again, the node continues by itself. Replace the node, if its disk is broken."
              runbook: docs/run/recovery.md#slow-disks
      - alertname: BalsaDiskNearlyFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: balsa, instance: n3, severity: warning}
            exp_annotations:
              summary: "The disk of the node at n3 has only 2.5GiB left."
              action: "Free some space on the disk, or replace the node by one with a larger disk."
              runbook: docs/run/operations.md#disk-space

  - name: one node has reached its quota
    interval: 30s
    input_series:
      - {series: 'balsa_storage_full{job="balsa", instance="n1"}', values: '1x10'}
      - {series: 'balsa_storage_full{job="balsa", instance="n2"}', values: '0x10'}
    alert_rule_test:
      - alertname: BalsaNodeFull
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: balsa, instance: n1, severity: critical}
            exp_annotations:
              summary: "The node at n1 has no room for more data. If too few voters have room, writes fail."
              action: "Delete keys, free some space on the disk, or raise --storage-quota: balsa status shows which limit the node has reached."
              runbook: docs/run/operations.md#disk-space

  - name: the keys with a ttl approach their limit
    interval: 30s
    input_series:
      - {series: 'balsa_kv_expiring_sessions{job="balsa", instance="n1"}', values: '143999x9 144000x10'}
      - {series: 'balsa_kv_expiring_sessions{job="balsa", instance="n2"}', values: '143999x9 144000x10'}
      - {series: 'balsa_ready{job="balsa", instance="n1"}', values: '1x20'}
      - {series: 'balsa_ready{job="balsa", instance="n2"}', values: '1x20'}
    alert_rule_test:
      - {alertname: BalsaManyKeysWithTTL, eval_time: 4m}
      - alertname: BalsaManyKeysWithTTL
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: balsa, severity: warning}
            exp_annotations:
              summary: "144000 keys and sessions have a ttl. At 180,000, new keys with a ttl fail."
              action: "Delete such keys, close unused sessions, use a shorter ttl, or let many keys share one session."
              runbook: docs/run/operations.md#keys-with-a-ttl

  - name: many sessions have no ttl, and a node that is cut off still counts expired keys
    interval: 30s
    input_series:
      - {series: 'balsa_kv_sessions{job="balsa", instance="n1"}', values: '190000x20'}
      - {series: 'balsa_kv_expiring_sessions{job="balsa", instance="n1"}', values: '90000x20'}
      - {series: 'balsa_kv_expiring_sessions{job="balsa", instance="n2"}', values: '180000x20'}
      - {series: 'balsa_ready{job="balsa", instance="n1"}', values: '1x20'}
      - {series: 'balsa_ready{job="balsa", instance="n2"}', values: '0x20'}
    alert_rule_test:
      - {alertname: BalsaManyKeysWithTTL, eval_time: 8m}

  - name: one certificate expires in ten days, and two others are valid for a day at a time
    interval: 30s
    input_series:
      - {series: 'balsa_certificate_expiry_timestamp_seconds{job="balsa", instance="n1"}', values: '864900x40'}
      - {series: 'balsa_certificate_renewal_due{job="balsa", instance="n1"}', values: '1x40'}
      - {series: 'balsa_certificate_expiry_timestamp_seconds{job="balsa", instance="n2"}', values: '86400x40'}
      - {series: 'balsa_certificate_renewal_due{job="balsa", instance="n2"}', values: '0x40'}
      - {series: 'balsa_certificate_expiry_timestamp_seconds{job="balsa", instance="n3"}', values: '18900x40'}
      - {series: 'balsa_certificate_renewal_due{job="balsa", instance="n3"}', values: '1x40'}
    alert_rule_test:
      - alertname: BalsaCertificateExpires
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: balsa, instance: n1, severity: warning}
            exp_annotations:
              summary: "The certificate of the node at n1, or that of its CA, expires soon. In 10d 0h 0m 0s, the node will be unable to connect to others."
              action: "Renew the certificate that balsa status names. If a tool renews it, find out why that has failed."
              runbook: docs/run/operations.md#certificates
          - exp_labels: {job: balsa, instance: n3, severity: warning}
            exp_annotations:
              summary: "The certificate of the node at n3, or that of its CA, expires soon. In 5h 0m 0s, the node will be unable to connect to others."
              action: "Renew the certificate that balsa status names. If a tool renews it, find out why that has failed."
              runbook: docs/run/operations.md#certificates

  - name: one node's token file has a typo, and another node gets its new key shortly after its new certificate
    interval: 30s
    input_series:
      - {series: 'balsa_reload_failed{job="balsa", instance="n1"}', values: '0 1x20'}
      - {series: 'balsa_reload_failed{job="balsa", instance="n2"}', values: '0x7 1 1 0x10'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m30s
        exp_samples:
          - {labels: 'ALERTS{alertname="BalsaReloadFailed", alertstate="firing", job="balsa", instance="n1", severity="warning"}', value: 1}

  - name: ten elections within 30 seconds, while a learner keeps crashing
    interval: 30s
    input_series:
      - {series: 'balsa_raft_leader_changes_total{job="balsa", instance="n1"}', values: '1x40 11x60'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n1"}', values: '0x101'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n4"}', values: '0+30x101'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 27m
        exp_samples:
          - {labels: 'ALERTS{alertname="BalsaFrequentLeaderChanges", alertstate="firing", job="balsa", severity="warning"}', value: 1}
      - {expr: 'ALERTS', eval_time: 40m}

  - name: a rolling restart stops the leader five times, and later there are three elections
    interval: 30s
    input_series:
      - {series: 'balsa_raft_leader_changes_total{job="balsa", instance="n1"}', values: '1x40 _ 1 1 2 2 3 3 4 4 5x60 8x40'}
      - {series: 'balsa_raft_leader_changes_total{job="balsa", instance="n5"}', values: '1x40 2 2 3 3 4 4 5 5 _ 1x60 4x40'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n1"}', values: '0x40 _ 1250x110'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n2"}', values: '0x42 _ 1310x107'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n3"}', values: '0x44 _ 1370x105'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n4"}', values: '0x46 _ 1430x103'}
      - {series: 'process_start_time_seconds{job="balsa", instance="n5"}', values: '0x48 _ 1490x101'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[75m])', eval_time: 75m}

  - name: the log of a node has diverged
    interval: 30s
    input_series:
      - {series: 'balsa_raft_diverged{job="balsa", instance="n1"}', values: '0x3 1x10'}
    alert_rule_test:
      - {alertname: BalsaNodeDiverged, eval_time: 1m}
      - alertname: BalsaNodeDiverged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: balsa, instance: n1, severity: critical}
            exp_annotations:
              summary: "The log of the node at n1 conflicts with the leader's. The cluster may have lost acknowledged writes."
              action: "Do not delete the data of the node: it may be the only copy of these writes. balsa status shows how to save both histories."
              runbook: docs/run/recovery.md#diverged-logs
