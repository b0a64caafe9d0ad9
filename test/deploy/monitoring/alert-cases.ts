// For every alert, the series of a cluster in which it must fire, and of a similar one in which nothing may.
//
// A pair has the values of these two clusters, and a single text is for both. There is one value for each minute, in the notation of
// promtool. The last one goes on for ever: `0 0 1` stays at 1, and `0+10` keeps growing. The instance is "a" unless another is named.

type Values = string | readonly [sick: string, well: string];

export const ALERT_CASES: Readonly<Record<string, Readonly<Record<string, Values>>>> = {
  AssentNoLeader: { up: '1', assent_raft_has_leader: ['0', '1 0 1'] },
  AssentQuorumLost: {
    assent_raft_has_leader: '1',
    up: '1',
    'up{instance="b"}': ['0', '1'],
    assent_raft_voters: '3',
  },
  AssentNodeDown: { assent_raft_has_leader: '1', up: ['0', '0 0 0 1'] },
  AssentNodeNotStarted: {
    assent_node_started: ['0', '1'],
    'assent_transactions_scan_age_seconds{scan="stuck"}': '15',
  },
  AssentNodeRestarting: { process_start_time_seconds: ['1 2 3 4 5', '1 2 3'] },
  AssentNodeWithoutLeader: {
    assent_raft_has_leader: '1',
    'assent_raft_has_leader{instance="b"}': ['0', '1'],
  },
  AssentNoFailureTolerance: { assent_raft_failure_tolerance: '0', assent_raft_voters: ['3', '1'] },
  AssentLeaderFlapping: {
    assent_raft_term: '1 2 3 4 5 6',
    process_start_time_seconds: ['1', '1 1 2'],
  },
  AssentFollowerLagging: { 'assent_raft_peer_lag_entries{peer="2"}': ['6000', '100'] },
  AssentApplyLagging: {
    assent_raft_commit_index: '9000',
    assent_raft_applied_index: ['1000', '8990'],
  },
  AssentClockSkew: { 'assent_raft_peer_clock_offset_seconds{peer="2"}': ['-2', '0.2'] },
  AssentTimeAdrift: { assent_raft_time_adrift: ['1', '0'] },
  AssentVersionSkew: {
    'assent_build_info{version="1"}': ['1', '1 1 0 stale'],
    'assent_build_info{instance="b",version="2"}': '1',
  },
  AssentQuarantined: { assent_quarantined: ['1', '0'] },
  AssentErrorBudgetFastBurn: {
    assent_api_requests_total: '0+10000',
    'assent_api_rejected_total{code="NO_LEADER"}': ['0+200', '0+10'],
    'assent_api_rejected_total{code="DRAINING"}': '0+500',
  },
  AssentErrorBudgetSlowBurn: {
    assent_api_requests_total: '0+10000',
    'assent_api_rejected_total{code="NO_LEADER"}': ['0+80', '0+40'],
    'assent_api_rejected_total{code="DRAINING"}': '0+500',
  },
  AssentCommitsSlow: {
    'assent_raft_commit_duration_seconds_bucket{le="0.128"}': ['0+90', '0+100'],
    'assent_raft_commit_duration_seconds_bucket{le="0.512"}': '0+100',
    'assent_raft_commit_duration_seconds_bucket{le="+Inf"}': '0+100',
  },
  AssentLeaderNearCapacity: {
    assent_event_loop_utilization: ['0.95', '0.8'],
    assent_raft_is_leader: '1',
    'assent_event_loop_utilization{instance="b"}': '0.95',
    'assent_raft_is_leader{instance="b"}': '0',
  },
  AssentSheddingLoad: { assent_admission_shed_total: ['0+60', '0 0 5000'] },
  AssentAccessRefused: { 'assent_api_rejected_total{code="UNAUTHENTICATED"}': ['0+30', '0+10'] },
  AssentTransactionsOverdue: {
    assent_raft_has_leader: ['1', '0'],
    assent_transactions_longest_overdue_seconds: '90',
  },
  AssentTransactionsStuck: {
    assent_raft_has_leader: '1',
    'assent_transactions_oldest_stuck_age_seconds{cause="failing"}': ['400', '20'],
    'assent_transactions_oldest_stuck_age_seconds{cause="ongoing"}': '9000',
  },
  AssentRollbackStuck: {
    assent_raft_has_leader: '1',
    'assent_transactions_oldest_stuck_age_seconds{status="aborting",cause="failing"}': [
      '400',
      '20',
    ],
  },
  AssentTransactionsNotCounted: {
    assent_node_started: '1',
    'assent_transactions_scan_age_seconds{scan="stuck"}': ['15 stale', '15'],
  },
  AssentTransactionParked: { assent_scheduler_parked_total: ['0 0 1', '1'] },
  AssentTargetFailing: {
    'assent_target_calls_total{target="t",result="timeout"}': ['0+20', '0+1'],
    'assent_target_calls_total{target="t",result="failure"}': '0+10',
  },
  AssentCallsWaitLong: {
    'assent_target_longest_wait_seconds{target="t",limit="adaptive"}': ['30', '30 30 2'],
    'assent_target_longest_wait_seconds{target="t",limit="pause"}': '600',
  },
  AssentTargetPausedLong: { assent_targets_paused: ['1', '1x60 0'] },
  AssentAddressesStale: {
    'assent_discovery_events_total{event="stale"}': ['0+12', '0 0 1'],
    'assent_discovery_events_total{event="unreachable"}': '0+1',
  },
  AssentWebhookBehind: { 'assent_webhook_oldest_age_seconds{hook="h"}': ['1000', '1000 1000 5'] },
  AssentWebhookFillingUp: {
    'assent_webhook_waiting_events{hook="h"}': ['60', '40'],
    'assent_webhook_events_max{hook="h"}': '100',
  },
  AssentWebhookDeadLetters: { 'assent_webhook_dead_letters{hook="h"}': ['1', '1 0'] },
  AssentWebhookDropsEvents: { 'assent_webhook_dropped_events{hook="h"}': ['0 0 1', '1'] },
  AssentScheduleMissed: {
    'assent_schedule_occurrences{outcome="missed"}': ['0 0 1', '1'],
    'assent_schedule_occurrences{outcome="skipped"}': '0+1',
  },
  AssentScheduleHeldUp: {
    'assent_schedules{state="stalled"}': ['1', '1 1 0'],
    'assent_schedules{state="paused"}': '1',
  },
  AssentConcurrencyKeyKept: { assent_concurrency_keys_kept: ['1', '1 1 0'] },
  AssentNeedsOperator: {
    'assent_problems{kind="schedule_restored",severity="problem"}': ['1', '1 1 0'],
    'assent_problems{kind="key_blocked",severity="warning"}': '1',
  },
  AssentEgressDenied: {
    'assent_egress_refusals_total{result="denied"}': ['0 0 1', '0'],
    'assent_egress_refusals_total{result="audited"}': '0+1',
  },
  AssentDuplicateResponse: { assent_second_responses_total: ['0 0 1', '1'] },
  AssentStatesDiffer: { assent_store_differences_total: ['0 0 1', '1'] },
  AssentStatesDifferUndecided: { assent_store_undecided_differences_total: ['0 0 1', '1'] },
  AssentDataDamaged: {
    assent_store_damaged_at_start: '1',
    process_start_time_seconds: ['0', '-3600'],
  },
  AssentHistoryNotRepaired: { assent_history_damaged_files: ['1', '0'] },
  AssentHistoryMergesBehind: { assent_history_merge_backlog_files: ['200', '16'] },
  AssentNodeRecovering: { assent_raft_recovering: ['1', '0'] },
  AssentDestinationFailing: { 'assent_export_failing{use="archive"}': ['1', '1 1 0'] },
  AssentDestinationOverdue: { 'assent_export_overdue_seconds{use="backup"}': ['4000', '600'] },
  AssentBackupMissing: {
    'assent_export_failing{use="backup"}': '0',
    'assent_export_age_seconds{use="backup"}': ['1 stale', '60'],
  },
  AssentDiskSlow: {
    'assent_log_fsync_duration_seconds_bucket{le="0.064"}': ['0+90', '0+100'],
    'assent_log_fsync_duration_seconds_bucket{le="0.256"}': '0+100',
    'assent_log_fsync_duration_seconds_bucket{le="+Inf"}': '0+100',
  },
  AssentDiskHangs: { assent_log_write_pending_seconds: ['0+60', '0 2 0'] },
  AssentDiskFillingUp: { assent_log_disk_free_bytes: ['100000-100', '100000-10'] },
  AssentNoSpace: { assent_log_admission_open: ['0', '1'] },
  AssentProcessHeldUp: { assent_raft_late_timers_seconds_total: ['0+10', '0+1'] },
  AssentHeapNearLimit: {
    nodejs_heap_size_used_bytes: ['90', '70'],
    assent_heap_limit_bytes: '100',
  },
  AssentOpenFilesNearLimit: { process_open_fds: ['90', '70'], process_max_fds: '100' },
  AssentEtcdFailing: {
    'assent_etcd_operations_total{outcome="failed"}': ['0+30', '0 0 30'],
    'assent_etcd_operations_total{outcome="ok"}': '0+30',
  },
  AssentCertificateExpiring: { assent_tls_expiry_timestamp_seconds: ['1700000', '1900000'] },
  AssentCertificateAboutToExpire: {
    assent_tls_expiry_timestamp_seconds: ['200000', '200000 9000000'],
  },
  AssentCertificateUnusable: { assent_tls_files_usable: ['0', '1'] },
};
