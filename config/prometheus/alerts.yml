# Prometheus alert rules for Bellwether, with the thresholds of the built-in alerts (docs/alerts.md).
groups:
  - name: bellwether
    rules:
      - alert: BellwetherAgentDown
        expr: up{job=~"bellwether.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
      - alert: BellwetherNoLeader
        expr: sum by (job) (bellwether_is_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} acts as leader"
      - alert: BellwetherNodeWithoutLeader
        expr: bellwether_has_leader == 0 and on (job) sum by (job) (bellwether_is_leader) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not hear the leader"
      - alert: BellwetherFrequentElections
        expr: max by (job) (changes(bellwether_term[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} had {{ $value }} elections in 15 minutes"
      - alert: BellwetherMemberFailed
        expr: max by (job, member) ((bellwether_member_state == 2) and on (instance) (bellwether_is_leader == 1))
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.member }} does not answer"
      - alert: BellwetherNoFailureTolerance
        expr: max by (job) (bellwether_failure_tolerance) == 0 and max by (job) (bellwether_voters) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} may have no leader if one more voter fails"
      - alert: BellwetherUnderReplicated
        expr: max by (job) (bellwether_pins_under_replicated) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} pins are below their minimum of copies"
      - alert: BellwetherBackupStale
        expr: min by (job) (bellwether_backup_age_seconds) > 36 * 3600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has had no complete backup for 36 hours"
      - alert: BellwetherDiskFull
        expr: bellwether_disk_used_ratio > 0.9
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
      - alert: BellwetherMemoryHigh
        expr: bellwether_memory_used_ratio > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"
      - alert: BellwetherCpuHigh
        expr: bellwether_cpu_used_ratio > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its processors"
      - alert: BellwetherDaemonDown
        expr: bellwether_daemon_up == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.daemon }} does not run on {{ $labels.instance }}"
      - alert: BellwetherLotusBehind
        expr: bellwether_lotus_epochs_behind > 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The Filecoin node on {{ $labels.instance }} is {{ $value }} epochs behind"
      - alert: BellwetherFollowerOutOfSync
        expr: bellwether_follower_pins_missing > 0 or bellwether_follower_connected == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "ipfs-cluster-follow on {{ $labels.instance }} is out of sync"
      - alert: BellwetherCertificateExpiring
        expr: bellwether_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      - alert: BellwetherStorageDamage
        expr: increase(bellwether_damage_repaired_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} found damaged data; check its disk"
