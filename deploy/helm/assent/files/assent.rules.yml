# Alert rules for Assent. Every scraped node needs the label assent_cluster, as in prometheus.yml.
# `runbook` points to the alert's section in Assent's documentation.
#
# A partitioned node has stale state, so transaction rules use only nodes that have a leader.
groups:
  - name: assent-cluster
    rules:
      - alert: AssentNoLeader
        expr: |
          count by (assent_cluster) (up{assent_cluster!=""})
          unless max by (assent_cluster) (assent_raft_has_leader) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: No node has a leader, so all transactions are stalled."
          runbook: docs/operations/monitoring.md#assentnoleader

      - alert: AssentQuorumLost
        expr: |
          sum by (assent_cluster) (up{assent_cluster!=""})
          <= max by (assent_cluster) (assent_raft_voters) / 2
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Too few nodes are up to form a quorum."
          runbook: docs/operations/monitoring.md#assentquorumlost

      - alert: AssentNodeDown
        expr: up{assent_cluster!=""} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} is down."
          runbook: docs/operations/monitoring.md#assentnodedown

      - alert: AssentNodeNotStarted
        expr: assent_node_started == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} is running, but has not opened its data."
          runbook: docs/operations/monitoring.md#assentnodenotstarted

      - alert: AssentNodeRestarting
        expr: changes(process_start_time_seconds{assent_cluster!=""}[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} is crash-looping."
          runbook: docs/operations/monitoring.md#assentnoderestarting

      - alert: AssentNodeWithoutLeader
        expr: |
          assent_raft_has_leader == 0
          and on (assent_cluster) assent_raft_has_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} cannot reach the leader."
          runbook: docs/operations/monitoring.md#assentnodewithoutleader

      - alert: AssentNoFailureTolerance
        expr: |
          max by (assent_cluster) (assent_raft_failure_tolerance) < 1
          and max by (assent_cluster) (assent_raft_voters) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: One more voter failure will stop the cluster."
          runbook: docs/operations/monitoring.md#assentnofailuretolerance

      - alert: AssentLeaderFlapping
        expr: |
          max by (assent_cluster) (changes(assent_raft_term[15m])) > 3
          unless max by (assent_cluster) (changes(process_start_time_seconds{assent_cluster!=""}[20m])) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Elections are frequent, although no node restarted."
          runbook: docs/operations/monitoring.md#assentleaderflapping

      - alert: AssentFollowerLagging
        expr: max by (assent_cluster, peer) (assent_raft_peer_lag_entries) > 5000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Node {{ $labels.peer }} is far behind the leader."
          runbook: docs/operations/monitoring.md#assentfollowerlagging

      - alert: AssentApplyLagging
        expr: assent_raft_commit_index - assent_raft_applied_index > 5000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} cannot apply entries as fast as they are committed."
          runbook: docs/operations/monitoring.md#assentapplylagging

      # Only the leader compares clocks, and it steps down immediately if its own is wrong.
      - alert: AssentClockSkew
        expr: max by (assent_cluster, peer) (abs(assent_raft_peer_clock_offset_seconds)) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The clock of node {{ $labels.peer }} differs from the leader's."
          runbook: docs/operations/monitoring.md#assentclockskew

      - alert: AssentTimeAdrift
        expr: assent_raft_time_adrift == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: No majority of the clocks agrees with cluster time."
          runbook: docs/operations/monitoring.md#assenttimeadrift

      - alert: AssentVersionSkew
        expr: count by (assent_cluster) (count by (assent_cluster, version) (assent_build_info)) > 1
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The nodes run different versions."
          runbook: docs/operations/monitoring.md#assentversionskew

      - alert: AssentQuarantined
        expr: max by (assent_cluster) (assent_quarantined) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The restored cluster is in quarantine until it is released."
          runbook: docs/operations/monitoring.md#assentquarantined

  - name: assent-requests
    rules:
      - record: assent_cluster:api_requests:rate5m
        expr: sum by (assent_cluster) (rate(assent_api_requests_total[5m]))

      # Count error codes, not statuses: dtm's protocol returns 500 for an invalid request.
      - record: assent_cluster:api_errors:rate5m
        expr: |
          sum by (assent_cluster) (rate(assent_api_rejected_total{
            code=~"NO_LEADER|OVERLOADED|NO_SPACE|RECOVERING|READ_TIMEOUT|OUTCOME_UNKNOWN|PROVIDER_DOWN|INTERNAL"
          }[5m]))

      - alert: AssentErrorBudgetFastBurn
        expr: |
          sum_over_time(assent_cluster:api_errors:rate5m[1h]) / sum_over_time(assent_cluster:api_requests:rate5m[1h]) > 0.0144
          and assent_cluster:api_errors:rate5m / assent_cluster:api_requests:rate5m > 0.0144
          and assent_cluster:api_errors:rate5m * 300 > 10
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Server errors are burning the error budget fast."
          runbook: docs/operations/monitoring.md#assenterrorbudgetfastburn

      - alert: AssentErrorBudgetSlowBurn
        expr: |
          sum_over_time(assent_cluster:api_errors:rate5m[6h]) / sum_over_time(assent_cluster:api_requests:rate5m[6h]) > 0.006
          and assent_cluster:api_errors:rate5m / assent_cluster:api_requests:rate5m > 0.006
          and assent_cluster:api_errors:rate5m * 300 > 10
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Server errors are steadily burning the error budget."
          runbook: docs/operations/monitoring.md#assenterrorbudgetslowburn

      - alert: AssentCommitsSlow
        expr: histogram_quantile(0.99, sum by (assent_cluster, instance, le) (rate(assent_raft_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} has a high commit latency."
          runbook: docs/operations/monitoring.md#assentcommitsslow

      - alert: AssentLeaderNearCapacity
        expr: |
          avg_over_time(assent_event_loop_utilization[5m]) > 0.9
          and on (assent_cluster, instance) assent_raft_is_leader == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The leader, {{ $labels.instance }}, is near its capacity."
          runbook: docs/operations/monitoring.md#assentleadernearcapacity

      # One burst stays in the rate for five minutes, and must not fire this.
      - alert: AssentSheddingLoad
        expr: sum by (assent_cluster) (rate(assent_admission_shed_total[5m])) > 0
        for: 6m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: New transactions are refused because of an overload."
          runbook: docs/operations/monitoring.md#assentsheddingload

      # By default a node checks 30 failed logins per address and minute. The rest get RATE_LIMITED.
      - alert: AssentAccessRefused
        expr: sum by (assent_cluster) (rate(assent_api_rejected_total{code=~"UNAUTHENTICATED|FORBIDDEN"}[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Many requests fail authentication or authorization."
          runbook: docs/operations/monitoring.md#assentaccessrefused

  - name: assent-transactions
    rules:
      - alert: AssentTransactionsOverdue
        expr: |
          max by (assent_cluster) (
            assent_transactions_longest_overdue_seconds
            and on (assent_cluster, instance) assent_raft_has_leader == 1
          ) > 60
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Transactions are due but not progressing."
          runbook: docs/operations/monitoring.md#assenttransactionsoverdue

      - alert: AssentTransactionsStuck
        expr: |
          max by (assent_cluster) (
            assent_transactions_oldest_stuck_age_seconds{cause!="ongoing"}
            and on (assent_cluster, instance) assent_raft_has_leader == 1
          ) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Transactions are stuck."
          runbook: docs/operations/monitoring.md#assenttransactionsstuck

      - alert: AssentRollbackStuck
        expr: |
          max by (assent_cluster) (
            assent_transactions_oldest_stuck_age_seconds{status="aborting",cause=~"failing|parked"}
            and on (assent_cluster, instance) assent_raft_has_leader == 1
          ) > 300
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A rollback is stuck, so work is left partially done."
          runbook: docs/operations/monitoring.md#assentrollbackstuck

      - alert: AssentTransactionsNotCounted
        expr: |
          assent_node_started == 1
          unless ignoring (scan) assent_transactions_scan_age_seconds{scan="stuck"} < 1800
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} has stale metrics for stuck transactions."
          runbook: docs/operations/monitoring.md#assenttransactionsnotcounted

      - alert: AssentTransactionParked
        expr: increase(assent_scheduler_parked_total[30m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: An internal error has suspended a transaction."
          runbook: docs/operations/monitoring.md#assenttransactionparked

      - alert: AssentTargetFailing
        expr: |
          sum by (assent_cluster, target) (rate(assent_target_calls_total{result!~"success|failure|ongoing"}[5m]))
          / sum by (assent_cluster, target) (rate(assent_target_calls_total[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Most calls to {{ $labels.target }} are failing."
          runbook: docs/operations/monitoring.md#assenttargetfailing

      - alert: AssentCallsWaitLong
        expr: max by (assent_cluster, target, limit) (assent_target_longest_wait_seconds{limit!~"pause|circuit|release"}) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Calls to {{ $labels.target }} wait for the limit {{ $labels.limit }}."
          runbook: docs/operations/monitoring.md#assentcallswaitlong

      - alert: AssentTargetPausedLong
        expr: max by (assent_cluster) (assent_targets_paused) > 0
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A target has been paused for hours."
          runbook: docs/operations/monitoring.md#assenttargetpausedlong

      - alert: AssentAddressesStale
        expr: sum by (assent_cluster) (increase(assent_discovery_events_total{event="stale"}[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: DNS lookups are failing, so services are called at stale addresses."
          runbook: docs/operations/monitoring.md#assentaddressesstale

      - alert: AssentWebhookBehind
        expr: max by (assent_cluster, hook) (assent_webhook_oldest_age_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The webhook {{ $labels.hook }} has events that have been pending for 15 minutes."
          runbook: docs/operations/monitoring.md#assentwebhookbehind

      - alert: AssentWebhookFillingUp
        expr: max by (assent_cluster, hook) (assent_webhook_waiting_events / assent_webhook_events_max) > 0.5
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The webhook {{ $labels.hook }} is half full, and will drop events when it is full."
          runbook: docs/operations/monitoring.md#assentwebhookfillingup

      - alert: AssentWebhookDeadLetters
        expr: max by (assent_cluster, hook) (assent_webhook_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The webhook {{ $labels.hook }} has dead letters."
          runbook: docs/operations/monitoring.md#assentwebhookdeadletters

      - alert: AssentWebhookDropsEvents
        expr: max by (assent_cluster, hook) (delta(assent_webhook_dropped_events[30m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The webhook {{ $labels.hook }} is full, and has dropped events."
          runbook: docs/operations/monitoring.md#assentwebhookdropsevents

      - alert: AssentScheduleMissed
        expr: max by (assent_cluster) (delta(assent_schedule_occurrences{outcome=~"missed|in_doubt"}[30m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: An occurrence of a schedule has not started."
          runbook: docs/operations/monitoring.md#assentschedulemissed

      - alert: AssentScheduleHeldUp
        expr: max by (assent_cluster) (assent_schedules{state=~"stalled|blocked"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A schedule cannot start its runs."
          runbook: docs/operations/monitoring.md#assentscheduleheldup

      - alert: AssentConcurrencyKeyKept
        expr: max by (assent_cluster) (assent_concurrency_keys_kept or assent_problems{kind="key_kept"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A concurrency key waits for its release."
          runbook: docs/operations/monitoring.md#assentconcurrencykeykept

      # Every kind on the list of problems that has no rule of its own.
      - alert: AssentNeedsOperator
        expr: |
          max by (assent_cluster, kind) (assent_problems{severity="problem",
            kind!~"key_kept|schedule_(blocked|stalled)|webhook_(dropped|filling)|(archive|backup)_(failing|overdue)"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The problem {{ $labels.kind }} needs an operator."
          runbook: docs/operations/monitoring.md#assentneedsoperator

      - alert: AssentEgressDenied
        expr: sum by (assent_cluster) (increase(assent_egress_refusals_total{result="denied"}[30m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The egress policy denied a URL."
          runbook: docs/operations/monitoring.md#assentegressdenied

      - alert: AssentDuplicateResponse
        expr: increase(assent_second_responses_total[30m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A service responded twice to a call from {{ $labels.instance }}."
          runbook: docs/operations/monitoring.md#assentduplicateresponse

  - name: assent-storage
    rules:
      - alert: AssentStatesDiffer
        expr: increase(assent_store_differences_total[30m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The replicas have diverged."
          runbook: docs/operations/monitoring.md#assentstatesdiffer

      - alert: AssentStatesDifferUndecided
        expr: increase(assent_store_undecided_differences_total[30m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The replicas have diverged, and no node is rebuilding."
          runbook: docs/operations/monitoring.md#assentstatesdifferundecided

      # A node exits at the first corrupt value, before any scrape, so the next process reports it.
      # It repairs a history file without a restart, perhaps also before the first scrape.
      - alert: AssentDataDamaged
        expr: >-
          (
            (assent_store_damaged_at_start == 1 or assent_store_damaged_values_total > 0)
            and time() - process_start_time_seconds < 3600
          )
          or increase(assent_store_damaged_values_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} found corrupt data."
          runbook: docs/operations/monitoring.md#assentdatadamaged

      - alert: AssentHistoryNotRepaired
        expr: assent_history_damaged_files > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} cannot repair a damaged history file."
          runbook: docs/operations/monitoring.md#assenthistorynotrepaired

      - alert: AssentHistoryMergesBehind
        expr: assent_history_merge_backlog_files > 100
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: History files pile up on {{ $labels.instance }}."
          runbook: docs/operations/monitoring.md#assenthistorymergesbehind

      - alert: AssentNodeRecovering
        expr: assent_raft_recovering == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} has a corrupt log, and cannot vote."
          runbook: docs/operations/monitoring.md#assentnoderecovering

      - alert: AssentDestinationFailing
        expr: min by (assent_cluster, use) (assent_export_failing) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The {{ $labels.use }} keeps failing."
          runbook: docs/operations/monitoring.md#assentdestinationfailing

      - alert: AssentDestinationOverdue
        expr: min by (assent_cluster, use) (assent_export_overdue_seconds) > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The {{ $labels.use }} is more than an hour late."
          runbook: docs/operations/monitoring.md#assentdestinationoverdue

      - alert: AssentBackupMissing
        expr: count by (assent_cluster) (assent_export_failing{use="backup"}) unless count by (assent_cluster) (assent_export_age_seconds{use="backup"})
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Backups are scheduled, but none has ever completed."
          runbook: docs/operations/monitoring.md#assentbackupmissing

      - alert: AssentDiskSlow
        expr: histogram_quantile(0.99, sum by (assent_cluster, instance, le) (rate(assent_log_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The disk of {{ $labels.instance }} is slow."
          runbook: docs/operations/monitoring.md#assentdiskslow

      - alert: AssentDiskHangs
        expr: assent_log_write_pending_seconds > 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Writes to the disk of {{ $labels.instance }} take seconds, or never complete."
          runbook: docs/operations/monitoring.md#assentdiskhangs

      - alert: AssentDiskFillingUp
        expr: predict_linear(assent_log_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: The disk of {{ $labels.instance }} will be full within a day."
          runbook: docs/operations/monitoring.md#assentdiskfillingup

      - alert: AssentNoSpace
        expr: assent_log_admission_open == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} has no disk space for new transactions."
          runbook: docs/operations/monitoring.md#assentnospace

  - name: assent-process
    rules:
      - alert: AssentProcessHeldUp
        expr: rate(assent_raft_late_timers_seconds_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} has frequent event loop stalls, which can cause elections."
          runbook: docs/operations/monitoring.md#assentprocessheldup

      - alert: AssentHeapNearLimit
        expr: nodejs_heap_size_used_bytes / assent_heap_limit_bytes > 0.85
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} is about to run out of heap."
          runbook: docs/operations/monitoring.md#assentheapnearlimit

      - alert: AssentOpenFilesNearLimit
        expr: process_open_fds{assent_cluster!=""} / process_max_fds > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} is running out of file descriptors."
          runbook: docs/operations/monitoring.md#assentopenfilesnearlimit

      - alert: AssentEtcdFailing
        expr: rate(assent_etcd_operations_total{outcome="failed"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: Requests from {{ $labels.instance }} to a service registry keep failing."
          runbook: docs/operations/monitoring.md#assentetcdfailing

      - alert: AssentCertificateExpiring
        expr: assent_tls_expiry_timestamp_seconds - time() < 21 * 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A certificate of {{ $labels.instance }} expires within three weeks."
          runbook: docs/operations/monitoring.md#assentcertificateexpiring

      - alert: AssentCertificateAboutToExpire
        expr: assent_tls_expiry_timestamp_seconds - time() < 3 * 86400
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.assent_cluster }}: A certificate of {{ $labels.instance }} expires within three days."
          runbook: docs/operations/monitoring.md#assentcertificateabouttoexpire

      - alert: AssentCertificateUnusable
        expr: assent_tls_files_usable == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.assent_cluster }}: {{ $labels.instance }} cannot load its new certificate files."
          runbook: docs/operations/monitoring.md#assentcertificateunusable
