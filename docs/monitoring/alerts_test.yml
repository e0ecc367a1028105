# promtool test rules docs/monitoring/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster is quiet
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="a", instance="1"}', values: 1x240}
      - {series: 'etcd_server_has_leader{job="a", instance="2"}', values: 1x240}
      - {series: 'etcd_debugging_server_alarms{job="a", instance="1", server_id="1", alarm_type="NOSPACE"}', values: 0x240}
      - {series: 'orlop_disk_full{job="a", instance="1"}', values: 0x240}
      - {series: 'orlop_disk_free_bytes{job="a", instance="1"}', values: 5e10-1000x240}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="a", instance="1"}', values: 1e8x240}
      - {series: 'etcd_server_quota_backend_bytes{job="a", instance="1"}', values: 2e9x240}
      - {series: 'orlop_backup_age_seconds{job="a", instance="1"}', values: 30x240}
      - {series: 'orlop_backup_age_seconds{job="a", instance="2"}', values: 0x240}
      - {series: 'orlop_usage_bytes{job="a", instance="1", prefix="/x/"}', values: 0+1e5x240}
    alert_rule_test:
      - {eval_time: 3h, alertname: OrlopNoLeader}
      - {eval_time: 3h, alertname: OrlopMemberAlone}
      - {eval_time: 3h, alertname: OrlopAlarm}
      - {eval_time: 3h, alertname: OrlopDiskFull}
      - {eval_time: 3h, alertname: OrlopDiskFillsUp}
      - {eval_time: 3h, alertname: OrlopQuotaNearlyReached}
      - {eval_time: 3h, alertname: OrlopBackupOld}
      - {eval_time: 3h, alertname: OrlopBackupFailing}
      - {eval_time: 3h, alertname: OrlopBackupUnknown}
      - {eval_time: 3h, alertname: OrlopPrefixGrows}
  - name: a removed member and an alarm that clears itself are no faults
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="a", instance="1"}', values: 1x30}
      - {series: 'etcd_network_known_peers{job="a", instance="1", Remote="1"}', values: 1x30}
      - {series: 'etcd_network_known_peers{job="a", instance="1", Remote="2"}', values: 0x30}
      - {series: 'etcd_debugging_server_alarms{job="a", instance="1", server_id="1", alarm_type="NOSPACE"}', values: 0 0 1 0x27}
    alert_rule_test:
      - {eval_time: 30m, alertname: OrlopMemberDown}
      - {eval_time: 2m, alertname: OrlopAlarm}
  - name: a verification is missed only where one is due
    interval: 5m
    input_series:
      - {series: 'orlop_backup_verified_timestamp_seconds{job="off"}', values: -4e5x36}
      - {series: 'orlop_backup_verify_interval_seconds{job="off"}', values: 0x36}
      - {series: 'orlop_backup_verified_timestamp_seconds{job="weekly"}', values: -4e5x36}
      - {series: 'orlop_backup_verify_interval_seconds{job="weekly"}', values: 604800x36}
      - {series: 'orlop_backup_verified_timestamp_seconds{job="daily"}', values: -4e5x36}
      - {series: 'orlop_backup_verify_interval_seconds{job="daily"}', values: 86400x36}
    alert_rule_test:
      - eval_time: 2h
        alertname: OrlopBackupNotTried
        exp_alerts:
          - exp_labels: {severity: warning, job: daily}
            exp_annotations:
              summary: The backup of daily has not been verified for three days
              description: The leader runs a test restore every --backup-verify-interval, if it has enough disk space.
              runbook_url: docs/operate/alerts.md#orlopbackupnottried
  - name: each fault fires its alert with the right labels
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="b", instance="1"}', values: 0x240}
      - {series: 'etcd_server_has_leader{job="c", instance="1"}', values: 1x240}
      - {series: 'etcd_server_has_leader{job="c", instance="2"}', values: 0x240}
      - {series: 'etcd_network_known_peers{job="c", instance="1", Remote="1"}', values: 1x240}
      - {series: 'etcd_network_known_peers{job="c", instance="1", Remote="2"}', values: 1x240}
      - {series: 'etcd_network_known_peers{job="c", instance="1", Remote="3"}', values: 1x240}
      - {series: 'etcd_debugging_server_alarms{job="c", instance="1", server_id="7", alarm_type="NOSPACE"}', values: 1x240}
      - {series: 'etcd_debugging_server_alarms{job="c", instance="2", server_id="7", alarm_type="NOSPACE"}', values: 1x240}
      - {series: 'orlop_backup_age_seconds{job="c", instance="1"}', values: 0+60x240}
      - {series: 'orlop_backup_age_seconds{job="c", instance="2"}', values: NaN+0x240}
      - {series: 'orlop_backup_failing{job="c", instance="1"}', values: 1x240}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="c", instance="1", le="0.128"}', values: 0+90x240}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="c", instance="1", le="0.256"}', values: 0+100x240}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="c", instance="1", le="+Inf"}', values: 0+100x240}
      - {series: 'etcd_server_quota_backend_bytes{job="c", instance="1"}', values: 2e9x240}
      - {series: 'orlop_disk_free_bytes{job="c", instance="1"}', values: 5e10x240}
      - {series: 'orlop_wal_disk_free_bytes{job="c", instance="1"}', values: 5e8x240}
      - {series: 'orlop_usage_bytes{job="c", instance="1", prefix="/x/"}', values: 0+5e6x240}
      - {series: 'orlop_usage_bytes{job="c", instance="1", prefix="/y/"}', values: 1e9x240}
    alert_rule_test:
      - eval_time: 3h
        alertname: OrlopNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: b}
            exp_annotations:
              summary: "b has no leader: writes fail"
              description: A quorum of members must be running and able to reach each other.
              runbook_url: docs/operate/alerts.md#orlopnoleader
      - eval_time: 3h
        alertname: OrlopMemberAlone
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: "2"}
            exp_annotations:
              summary: 2 has no leader, but other members do
              description: Check the member's network, log and disk.
              runbook_url: docs/operate/alerts.md#orlopmemberalone
      - eval_time: 3h
        alertname: OrlopMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: c}
            exp_annotations:
              summary: Not all of the 3 members of c are running
              description: A missing member still counts towards the quorum. Start it, or remove it from the cluster.
              runbook_url: docs/operate/alerts.md#orlopmemberdown
      - eval_time: 3h
        alertname: OrlopAlarm
        exp_alerts:
          - exp_labels: {severity: critical, job: c, server_id: "7", alarm_type: NOSPACE}
            exp_annotations:
              summary: "c has the alarm NOSPACE: writes are rejected"
              description: "NOSPACE: raise the quota, or free space as the runbook says. CORRUPT: replace the member first."
              runbook_url: docs/operate/alerts.md#orlopalarm
      - eval_time: 3h
        alertname: OrlopBackupOld
        exp_alerts:
          - exp_labels: {severity: critical, job: c}
            exp_annotations:
              summary: The backup of c is 3h 0m 0s old
              description: Newer writes would be lost with the cluster. The leader's log gives the reason.
              runbook_url: docs/operate/alerts.md#orlopbackupold
      - eval_time: 3h
        alertname: OrlopBackupFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: c}
            exp_annotations:
              summary: The backup of c is failing
              description: The target cannot be used, or the backup in it cannot be restored. The leader's log says why.
              runbook_url: docs/operate/alerts.md#orlopbackupfailing
      - eval_time: 3h
        alertname: OrlopBackupUnknown
        exp_alerts:
          - exp_labels: {severity: critical, job: c}
            exp_annotations:
              summary: No restorable backup of c is known
              description: No base backup has completed, or the leader makes no backup.
              runbook_url: docs/operate/alerts.md#orlopbackupunknown
      - eval_time: 3h
        alertname: OrlopDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: "1"}
            exp_annotations:
              summary: The data or WAL disk of 1 has 500MB left
              description: It has less than 1 GB of free space, or will be full within a day.
              runbook_url: docs/operate/alerts.md#orlopdiskfillsup
      - eval_time: 3h
        alertname: OrlopDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: c, instance: "1"}
            exp_annotations:
              summary: p99 WAL fsync latency of 1 is 243.2ms
              description: The disk is slow, or shared with other processes. Writes wait for it whenever the quorum needs this member.
              runbook_url: docs/operate/alerts.md#orlopdiskslow
      - eval_time: 3h
        alertname: OrlopPrefixGrows
        exp_alerts:
          - exp_labels: {severity: warning, job: c, prefix: /x/}
            exp_annotations:
              summary: /x/ of c has grown by 286.1MiB in an hour
              description: That is more than 10% of the quota. `orlopctl top` shows the busiest prefixes.
              runbook_url: docs/operate/alerts.md#orlopprefixgrows
  - name: a proof must fail for two minutes, and a certificate expire within 30 days
    interval: 1m
    input_series:
      - {series: 'orlop_proof_failing{job="a", instance="1", proof="dial"}', values: 1x10}
      - {series: 'orlop_proof_failing{job="a", instance="1", proof="writes"}', values: 0x8 1 1}
      - {series: 'orlop_certificate_expiry_timestamp_seconds{job="a", instance="1", flag="peer-cert-file"}', values: 2505600x10} # 29 days
      - {series: 'orlop_certificate_expiry_timestamp_seconds{job="a", instance="1", flag="cert-file"}', values: 2678400x10} # 31 days
      - {series: 'orlop_certificate_expiry_timestamp_seconds{job="a", instance="2", flag="cert-file"}', values: 28800x10} # a third is left
      - {series: 'orlop_certificate_lifetime_seconds{job="a", instance="2", flag="cert-file"}', values: 86400x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: OrlopProofFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: "1", proof: dial}
            exp_annotations:
              summary: The proof of dial fails on 1
              description: Its disk hangs, it cannot serve, or a link to another member is impaired. Restart no other member. `orlopctl doctor` gives the reason.
              runbook_url: docs/operate/alerts.md#orlopprooffailing
      - eval_time: 10m
        alertname: OrlopCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: a, instance: "1", flag: peer-cert-file}
            exp_annotations:
              summary: A certificate in --peer-cert-file of 1 expires within 30 days
              description: Open connections outlive it, but new ones then fail.
              runbook_url: docs/operate/alerts.md#orlopcertificateexpires
  - name: the fullest prefix gives one alert for the cluster
    interval: 1m
    input_series:
      - {series: 'orlop_prefix_quota_used_percent{job="a", instance="1"}', values: 85x5}
      - {series: 'orlop_prefix_quota_used_percent{job="a", instance="2"}', values: 84x5}
      - {series: 'orlop_prefix_quota_used_percent{job="b", instance="1"}', values: 79x5}
    alert_rule_test:
      - eval_time: 5m
        alertname: OrlopPrefixQuotaNearlyReached
        exp_alerts:
          - exp_labels: {severity: warning, job: a}
            exp_annotations:
              summary: A prefix has used 85% of its quota
              description: At 100% it takes no new keys. `orlopctl quota list` names it.
              runbook_url: docs/operate/alerts.md#orlopprefixquotanearlyreached
  - name: all members are down
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="a", instance="1"}', values: 1x5 stale}
      - {series: 'etcd_server_has_leader{job="b", instance="1"}', values: 1x5 stale}
      - {series: 'etcd_server_has_leader{job="b", instance="2"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 7m, alertname: OrlopAllMembersDown}
      - eval_time: 9m
        alertname: OrlopAllMembersDown
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations:
              summary: No member of a reports metrics
              description: All members are down, or Prometheus cannot reach them.
              runbook_url: docs/operate/alerts.md#orlopallmembersdown
