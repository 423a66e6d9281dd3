# Run with: promtool test rules backup_alert_test.yml
# This test covers days, so it evaluates the rules less often than alerts_test.yml does.
rule_files: [alerts.yml]
evaluation_interval: 30m

tests:
  - name: daily backups end after two days
    interval: 1h
    input_series:
      - {series: 'balsa_http_request_duration_seconds_count{job="balsa", instance="n1", operation="backup", code="200"}', values: '0x10 1x23 2x100'}
      - {series: 'balsa_http_request_duration_seconds_count{job="balsa", instance="n2", operation="backup", code="200"}', values: '0x134'}
    alert_rule_test:
      - {alertname: BalsaNoBackup, eval_time: 80h}
      - alertname: BalsaNoBackup
        eval_time: 85h
        exp_alerts:
          - exp_labels: {job: balsa, severity: warning}
            exp_annotations:
              summary: "No backup was made for two days."
              action: "See the log of the backups, on their machine: journalctl -u balsa-backup. Its certificate may have expired. If you need no backups, delete this alert."
              runbook: docs/run/operations.md#back-up-and-restore
