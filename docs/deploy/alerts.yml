# Alerts for Prometheus. The section "Monitoring" in docs/run/operations.md describes how to use them.
# They expect that the nodes of one cluster, and nothing else, are the targets of the job "balsa".
groups:
  - name: balsa
    rules:
      - alert: BalsaNoLeader
        # Nodes that do not respond have no metrics, so "up" takes their place.
        expr: max by (job) (balsa_raft_has_leader or 0 * up{job="balsa"}) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Writes fail: there is no leader."
          action: "Start the voters that are unreachable: balsa status names them. The cluster then elects a leader by itself."
          runbook: docs/run/recovery.md#following-the-advice

      - alert: BalsaFrequentLeaderChanges
        # A rolling restart can change the leader once for each node, so each node that has restarted excuses one change.
        expr: >-
          max by (job) (increase(balsa_raft_leader_changes_total[15m]))
          - sum by (job) (changes(process_start_time_seconds{job="balsa"}[15m]) > bool 0) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The leader has changed at least four times in 15 minutes. Writes pause each time."
          action: "Check the nodes' CPUs, disks and network. If they pause for longer than the election timeout, raise --election-timeout on all nodes."
          runbook: docs/run/recovery.md#frequent-elections

      - alert: BalsaNoFailureTolerated
        expr: min by (job) (balsa_failures_tolerated) == 0 and max by (job) (balsa_raft_voters) > 2
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The cluster cannot tolerate the failure of another voter."
          action: "balsa status shows which voter has a problem, and whether writes work. If the voter is permanently lost, replace it: removing it is not enough. If it is only catching up, keep the other nodes running."
          runbook: docs/run/recovery.md#following-the-advice

      - alert: BalsaOnlyTwoVoters
        # This is a separate alert, so that you can silence it without losing the previous one.
        expr: max by (job) (balsa_raft_voters) == 2
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The cluster has only two voters. If either fails, writes stop."
          action: "Add a third node. If you want only two, silence this alert."
          runbook: docs/run/operations.md#adding-a-node

      - alert: BalsaNodeNotReady
        expr: balsa_ready == 0 or up{job="balsa"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The node at {{ $labels.instance }} is unreachable or not ready."
          action: "Start the node again, or replace it, if it is permanently lost. If it runs, balsa status shows what it is waiting for."
          runbook: docs/run/recovery.md#following-the-advice

      - alert: BalsaNodeDiverged
        expr: balsa_raft_diverged == 1
        labels:
          severity: critical
        annotations:
          summary: "The log of the node at {{ $labels.instance }} conflicts with the leader's. The cluster may have lost acknowledged writes."
          action: "Do not delete the data of the node: it may be the only copy of these writes. balsa status shows how to save both histories."
          runbook: docs/run/recovery.md#diverged-logs

      - alert: BalsaSlowDisk
        # The second part is for a sync that does not return: the histogram does not contain it.
        expr: histogram_quantile(0.99, rate(balsa_log_sync_duration_seconds_bucket[5m])) > 0.1 or balsa_raft_oldest_write_seconds > 2
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The disk of the node at {{ $labels.instance }} needs {{ $value | humanizeDuration }} to store a write."
          action: "Check the disk of the node. If the disk works again, the node continues by itself. Replace the node, if its disk is broken."
          runbook: docs/run/recovery.md#slow-disks

      - alert: BalsaDiskNearlyFull
        expr: balsa_storage_available_bytes < 1e9 + 0.1 * balsa_storage_size_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of the node at {{ $labels.instance }} has only {{ $value | humanize1024 }}B left."
          action: "Free some space on the disk, or replace the node by one with a larger disk."
          runbook: docs/run/operations.md#disk-space

      - alert: BalsaNodeFull
        # A node can reach its quota while its disk has much space left.
        expr: balsa_storage_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The node at {{ $labels.instance }} has no room for more data. If too few voters have room, writes fail."
          action: "Delete keys, free some space on the disk, or raise --storage-quota: balsa status shows which limit the node has reached."
          runbook: docs/run/operations.md#disk-space

      - alert: BalsaManyKeysWithTTL
        # This is 80% of the limit. A node that is not ready may still count keys that have expired.
        expr: max by (job) (balsa_kv_expiring_sessions and balsa_ready == 1) >= 144000
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} keys and sessions have a ttl. At 180,000, new keys with a ttl fail."
          action: "Delete such keys, close unused sessions, use a shorter ttl, or let many keys share one session."
          runbook: docs/run/operations.md#keys-with-a-ttl

      - alert: BalsaCertificateExpires
        # A certificate with a short lifetime is due later than 30 days before its end.
        expr: balsa_certificate_expiry_timestamp_seconds - time() < 30 * 86400 unless balsa_certificate_renewal_due == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of the node at {{ $labels.instance }}, or that of its CA, expires soon. In {{ $value | humanizeDuration }}, the node will be unable to connect to others."
          action: "Renew the certificate that balsa status names. If a tool renews it, find out why that has failed."
          runbook: docs/run/operations.md#certificates

      - alert: BalsaReloadFailed
        expr: balsa_reload_failed == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The node at {{ $labels.instance }} rejects some of its certificates, gossip keys or tokens."
          action: "Correct the file that balsa status names. Do not restart the node before that, because it may not start again."
          runbook: docs/run/operations.md#certificates

      - alert: BalsaNoBackup
        # Only a backup that a client has received completely has the code 200.
        expr: sum by (job) (increase(balsa_http_request_duration_seconds_count{operation="backup", code="200"}[1d])) == 0
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "No backup was made for two days."
          action: "See the log of the backups, on their machine: journalctl -u balsa-backup. Its certificate may have expired. If you need no backups, delete this alert."
          runbook: docs/run/operations.md#back-up-and-restore
