# Alert rules for Prometheus (docs/operating/operations.md, "Monitoring"). `skua status` says what to do about each.
groups:
  - name: skua
    rules:
      - alert: SkuaServerDown
        expr: up{job="skua"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The SkuaFS server {{ $labels.instance }} does not answer"
      - alert: SkuaGroupWithoutLeader
        expr: max by (group) (skua_group_leading) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The metadata group {{ $labels.group }} has no leader: what it has cannot be used"
      - alert: SkuaCopyDown
        expr: skua_group_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a damaged copy of the metadata group {{ $labels.group }}"
      - alert: SkuaCopyBehind
        expr: skua_group_behind_seconds > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copy of the metadata group {{ $labels.group }} on {{ $labels.instance }} does not catch up with a leader"
      - alert: SkuaMetadataDiskFull
        expr: skua_metadata_disk_low == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The metadata disk of {{ $labels.instance }} is almost full"
      - alert: SkuaClockWrong
        expr: skua_clock_wrong == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong: set it, and run an NTP service there"
      - alert: SkuaDiskErrors
        expr: increase(skua_disk_errors_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The disk {{ $labels.folder }} of {{ $labels.instance }} reports errors"
      - alert: SkuaFilesUnreadable
        expr: max(skua_cluster_unreadable_spans) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} parts of files cannot be read: start the missing disks"
      - alert: SkuaDiskDead
        expr: max(skua_cluster_dead_disks) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Files have blocks on {{ $value }} dead disks"
      - alert: SkuaDiskSlow
        expr: max by (disk, server) (avg_over_time(skua_cluster_disk_slow[15m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Disk {{ $labels.disk }} of {{ $labels.server }} is much slower than the others; skua status says what to do"
      - alert: SkuaServerSlow
        expr: max by (server) (avg_over_time(skua_cluster_server_slow[15m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} moves data much more slowly than the other servers; check its network link and its load"
      - alert: SkuaRepairBlocked
        expr: max(skua_cluster_blocked_spans) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The repair of {{ $value }} parts of files needs a disk in another failure domain"
      - alert: SkuaRepairStalled
        expr: max(skua_cluster_repair_spans) > 0 and max(skua_cluster_repair_bytes_per_second) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} parts of files need repair, and repair makes no progress"
      - alert: SkuaRepairUnknown
        expr: absent(skua_cluster_survey_complete == 1)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "It is unknown whether files miss blocks: a group does not answer, or /metrics/cluster is not scraped"
      - alert: SkuaBackupOld
        expr: min(skua_cluster_backup_age_seconds) > 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The metadata has not been backed up for more than a day; see the job that runs skua admin backup"
      - alert: SkuaKeyExpires
        expr: min by (key) (skua_cluster_key_expiry_seconds) < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The key {{ $labels.key }} expires in {{ $value | humanizeDuration }}; renew it with skua admin key extend"
      - alert: SkuaSpaceLow
        expr: sum(skua_disk_free_bytes) / sum(skua_disk_capacity_bytes) < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Less than 10 % of the space of all disks is free"
      - alert: SkuaMountWaits
        expr: skua_mount_waits_for_servers == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Programs on the mount of {{ $labels.instance }} wait for servers"
      - alert: SkuaMirrorBehind
        expr: skua_mirror_lag_seconds > 3 * skua_mirror_period_seconds + 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The copy of {{ $labels.volume }} is more than three rounds old; the mirror's log and /healthz say why"
