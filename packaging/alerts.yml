# Alarms for Prometheus (rule_files).  What to do about each: docs/operation/MONITORING.md, "Monitoring and alarms".
# The job that scrapes the brokers is called hearsay.
groups:
- name: hearsay
  rules:
  - alert: HearsayDown
    expr: up{job="hearsay"} == 0
    for: 1m
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.instance }} does not answer"}
  - alert: HearsayNotReady
    expr: hearsay_ready == 0
    for: 1m
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.instance }} is not ready for clients: its /readyz says why"}
  - alert: HearsayDiskRefusesWrites
    expr: hearsay_disk_works == 0
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.instance }} refuses publishes: its disk is full, refuses writes, or hangs"}
  - alert: HearsayNatsDisconnected # this alarm and the next two are for engine = jetstream
    expr: hearsay_nats_connected == 0
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.instance }} has no connection to a NATS server, and refuses publishes"}
  - alert: HearsayNatsStreamsDown
    expr: hearsay_nats_streams_down > 0
    for: 1m
    labels: {severity: critical}
    annotations: {summary: "{{ $value }} JetStream streams take no publishes, says {{ $labels.instance }}: check the NATS servers"}
  - alert: HearsayNatsReplicasDiffer
    expr: hearsay_nats_streams_diverged > 0
    labels: {severity: critical}
    annotations: {summary: "the replicas of {{ $value }} JetStream streams differ, says {{ $labels.instance }}: see hearsay status"}
  - alert: HearsayDiskAlmostFull
    expr: hearsay_disk_free_bytes < 4 * 64 * 1024 * 1024 # four times disk-reserve
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"}
  - alert: HearsayBrokerUnreachable
    expr: hearsay_members - 1 != hearsay_links_open
    for: 1m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.instance }} does not reach all other brokers"}
  - alert: HearsayMemberIll
    expr: hearsay_member_ill == 1
    for: 2m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.member }} is ill or unreachable: see hearsay status at {{ $labels.instance }}"}
  - alert: HearsayLacksMessages
    expr: hearsay_lack > 0 and delta(hearsay_lack[2m]) >= 0
    for: 1m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.instance }} lacks {{ $value }} messages, and does not catch up"}
  - alert: HearsayCommitsFail
    expr: increase(hearsay_commits_failed_total[5m]) > 0
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.instance }} cannot write to its disk"}
  - alert: HearsayDamagedBatches
    expr: increase(hearsay_batches_damaged_total[5m]) > 0
    labels: {severity: critical}
    annotations: {summary: "{{ $labels.instance }} found bits flipped on its disk"}
  - alert: HearsayEarlierMessageMissing
    expr: increase(hearsay_late_total[5m]) > 0 or increase(hearsay_waived_total[5m]) > 0
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.instance }} delivered a message without an earlier one that it depends on"}
  - alert: HearsayReloadRefused
    expr: hearsay_reload_refused == 1
    for: 5m
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.instance }} has refused its configuration: hearsay status says why"}
  - alert: HearsayCopyOfABroker
    expr: hearsay_streams_frozen > 0
    labels: {severity: critical}
    annotations: {summary: "one broker.db ran as two brokers, says {{ $labels.instance }}"}
  - alert: HearsayBridgeOrHookDown
    expr: hearsay_connector_down == 1
    for: 5m
    labels: {severity: warning}
    annotations: {summary: "the {{ $labels.kind }} {{ $labels.name }} is down or paused: hearsay status at {{ $labels.instance }} says why"}
  - alert: HearsayBridgeOrHookLags
    expr: max without (instance) (hearsay_connector_oldest_seconds) > 900
    labels: {severity: warning}
    annotations: {summary: "a message has waited {{ $value | humanizeDuration }} for the {{ $labels.kind }} {{ $labels.name }}"}
  - alert: HearsayBridgeOrHookSkipsMessages
    expr: increase(hearsay_connector_dead_total[5m]) > 0 or increase(hearsay_connector_removed_total[5m]) > 0
    labels: {severity: warning}
    annotations: {summary: "messages of the {{ $labels.kind }} {{ $labels.name }} became dead letters, or were removed unsent"}
  - alert: HearsayJobsLost
    expr: max without (instance) (increase(hearsay_group_removed_total[10m])) > 0
    labels: {severity: critical}
    annotations: {summary: "the work group {{ $labels.group }} has lost unfinished jobs to retention, expiry or deletion"}
  - alert: HearsayJobsNearRetention
    expr: max without (instance) (hearsay_group_near_retention) > 0
    labels: {severity: critical}
    annotations: {summary: "the work group {{ $labels.group }} will soon lose jobs to retention"}
  - alert: HearsayGroupAtLimit
    expr: max without (instance) (hearsay_group_at_limit) > 0
    labels: {severity: warning}
    annotations: {summary: "the work group {{ $labels.group }} is at its limit of open jobs, and starts no others"}
  - alert: HearsayJobsWait
    expr: max without (instance) (hearsay_group_late) > 0
    labels: {severity: warning}
    annotations: {summary: "the work group {{ $labels.group }} has a job that is older than its alarm_after"}
  - alert: HearsayNewDeadLetters
    expr: max without (instance) (delta(hearsay_group_dead[10m])) > 0
    labels: {severity: warning}
    annotations: {summary: "the work group {{ $labels.group }} has new dead letters"}
  - alert: HearsaySessionsAlmostFull
    expr: hearsay_mqtt_sessions > 0.9 * hearsay_mqtt_sessions_limit
    labels: {severity: warning}
    annotations: {summary: "{{ $labels.instance }} has {{ $value }} MQTT sessions, and refuses new clients at its limit mqtt-clients"}
  - alert: HearsayManyRestarts
    expr: hearsay_streams > 1000
    labels: {severity: warning}
    annotations: {summary: "restarts have used {{ $value }} of 6144 streams, says {{ $labels.instance }}"}
  - alert: HearsayLongReader
    expr: hearsay_wal_bytes > 256 * 1024 * 1024
    labels: {severity: warning}
    annotations: {summary: "another program has been reading broker.db of {{ $labels.instance }} for very long"}
  - alert: HearsayCertificateExpires
    expr: hearsay_tls_expires_timestamp_seconds > 0 and hearsay_tls_expires_timestamp_seconds - time() < 14 * 86400
    labels: {severity: warning}
    annotations: {summary: "the certificate of {{ $labels.instance }} expires within 14 days"}
  - alert: HearsaySlowPublishes
    expr: histogram_quantile(0.99, rate(hearsay_publish_seconds_bucket[5m])) > 0.25
    for: 5m
    labels: {severity: warning}
    annotations: {summary: "publishes at {{ $labels.instance }} wait for its disk: 1 % take over {{ $value | humanizeDuration }}"}
  - alert: HearsayPublishersWait
    expr: rate(hearsay_publishes_paused_total[5m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations: {summary: "clients publish faster than the disk of {{ $labels.instance }} syncs"}
  - alert: HearsayLiveMessagesLost
    expr: increase(hearsay_live_lost_total[5m]) > 0 or increase(hearsay_live_missed_total[5m]) > 0
    labels: {severity: warning}
    annotations: {summary: "clients or brokers read live topics of {{ $labels.instance }} too slowly"}
