// The dashboards. The overview shows what is wrong, and the other two help to find out why.

import { dashboard, type Panel } from './layout.ts';

const CLUSTER = 'assent_cluster="$cluster"';
const NODES = `${CLUSTER},instance=~"$instance"`;

function stat(title: string, unit: string, query: string, colours?: Panel['colours']): Panel {
  return { type: 'stat', title, unit, queries: { [title]: query }, colours };
}

function graph(title: string, unit: string, ...queries: Panel['queries'][]): Panel {
  return {
    type: 'timeseries',
    title,
    unit,
    queries: Object.fromEntries(queries.flatMap((one) => Object.entries(one))),
  };
}

const legend = (labels: string): string => labels.replace(/(\w+),?/g, '{{$1}}');

function rate(metric: string, labels = 'instance', where = NODES) {
  return { [legend(labels)]: `sum by (${labels}) (rate(${metric}{${where}}[$__rate_interval]))` };
}

function p99(metric: string, labels = 'instance', where = NODES) {
  return {
    [legend(labels)]:
      `histogram_quantile(0.99, sum by (le, ${labels}) (rate(${metric}_bucket{${where}}[$__rate_interval])))`,
  };
}

function eachNode(metric: string, words = '') {
  return { [`{{instance}} ${words}`.trim()]: `${metric}{${NODES}}` };
}

/** Every node counts all transactions. Prefer the leader, which has the latest state. */
function counted(metric: string): string {
  return `${metric}{${CLUSTER}} and on (instance) topk(1, assent_raft_is_leader{${CLUSTER}})`;
}

const UNFINISHED = counted('assent_transactions_unfinished');
const OLDEST = counted('assent_transactions_oldest_unfinished_age_seconds');
const STUCK = counted('assent_transactions_stuck');
const ERROR_SHARE = `assent_cluster:api_errors:rate5m{${CLUSTER}} / assent_cluster:api_requests:rate5m{${CLUSTER}}`;

const OVERVIEW = [
  [
    stat('Leader', 'none', `max(assent_node_id{${CLUSTER}} and assent_raft_is_leader == 1)`),
    stat('Failure tolerance', 'none', `max(assent_raft_failure_tolerance{${CLUSTER}})`, [
      'red',
      1,
      'green',
    ]),
    stat('Unfinished', 'short', `sum(${UNFINISHED})`),
    stat('Oldest unfinished', 's', `max(${OLDEST})`),
    stat('Stuck', 'short', `sum(${STUCK})`, ['green', 1, 'orange']),
    stat('Longest overdue', 's', counted('assent_transactions_longest_overdue_seconds'), [
      'green',
      60,
      'red',
    ]),
  ],
  [
    graph('Firing alerts', 'none', {
      '{{alertname}}': `count by (alertname) (ALERTS{${CLUSTER},alertstate="firing"})`,
    }),
    graph('Transactions', 'ops', {
      '{{event}}': `sum by (event) (${counted('assent_transactions_per_second')})`,
    }),
    graph('Server error rate', 'percentunit', { share: ERROR_SHARE }),
  ],
  [
    graph('Unfinished transactions', 'short', {
      '{{model}} {{status}}': `sum by (model, status) (${UNFINISHED})`,
    }),
    graph('Oldest unfinished transaction', 's', { '{{model}}': `max by (model) (${OLDEST})` }),
    graph('Stuck transactions', 'short', { '{{cause}}': `sum by (cause) (${STUCK})` }),
  ],
  [
    graph('Requests', 'reqps', rate('assent_api_requests_total', 'api, status', CLUSTER)),
    graph('Errors', 'reqps', rate('assent_api_rejected_total', 'code', CLUSTER)),
    graph(
      'Request latency, including waits for results (p99)',
      's',
      p99('assent_api_request_duration_seconds', 'api', CLUSTER),
    ),
  ],
  [
    graph('Event loop utilization', 'percentunit', eachNode('assent_event_loop_utilization')),
    graph('Queueing delay of new transactions', 's', eachNode('assent_admission_delay_seconds')),
    graph('Shed transactions', 'ops', rate('assent_admission_shed_total')),
  ],
  [
    graph('Calls by result', 'ops', rate('assent_target_calls_total', 'result', CLUSTER)),
    graph(
      'Failed calls',
      'ops',
      rate('assent_target_calls_total', 'target', `${CLUSTER},result!~"success|failure|ongoing"`),
    ),
    graph('Call latency (p99)', 's', p99('assent_target_call_duration_seconds', 'target', CLUSTER)),
    graph('Paused, limited and unreachable targets', 'none', {
      paused: `max(assent_targets_paused{${CLUSTER}})`,
      limited: `max(assent_targets_limited{${CLUSTER}})`,
      unreachable: `max(assent_scheduler_targets_broken{${CLUSTER}})`,
    }),
  ],
  [
    graph('Ejected addresses and failed lookups, in 5 minutes', 'none', {
      '{{event}}': `sum by (event) (increase(assent_discovery_events_total{${CLUSTER}}[5m]))`,
    }),
  ],
  [
    graph('Webhook deliveries', 'ops', rate('assent_webhook_attempts_total', 'result', CLUSTER)),
    graph('Webhook events', 'short', {
      '{{hook}} waiting': `max by (hook) (assent_webhook_waiting_events{${CLUSTER}})`,
      '{{hook}} dead': `max by (hook) (assent_webhook_dead_letters{${CLUSTER}})`,
      '{{hook}} dropped': `max by (hook) (assent_webhook_dropped_events{${CLUSTER}})`,
    }),
    graph('Oldest pending event', 's', {
      '{{hook}}': `max by (hook) (assent_webhook_oldest_age_seconds{${CLUSTER}})`,
    }),
  ],
];

const RAFT = [
  [
    stat('Nodes up', 'none', `sum(up{${CLUSTER}})`),
    stat('Voters', 'none', `max(assent_raft_voters{${CLUSTER}})`),
    stat('Learners', 'none', `max(assent_raft_learners{${CLUSTER}})`),
    stat('Cluster version', 'none', `max(assent_raft_cluster_version{${CLUSTER}})`),
    stat('Supported cluster version', 'none', `min(assent_raft_cluster_version_max{${CLUSTER}})`),
    stat('Quarantine', 'bool_yes_no', `max(assent_quarantined{${CLUSTER}})`, ['green', 1, 'red']),
  ],
  [
    graph('Leadership', 'none', eachNode('assent_raft_is_leader')),
    graph('Term', 'none', eachNode('assent_raft_term')),
    graph('Peer connections', 'none', eachNode('assent_peer_connected', 'to node {{peer}}')),
  ],
  [
    graph('Commit latency (p99)', 's', p99('assent_raft_commit_duration_seconds')),
    graph('Fsync latency (p99)', 's', p99('assent_log_fsync_duration_seconds')),
    graph('Apply latency (p99)', 's', p99('assent_raft_apply_duration_seconds')),
  ],
  [
    graph('Commands', 'ops', rate('assent_raft_commands_total')),
    graph('Replication lag', 'short', {
      'node {{peer}}': `max by (peer) (assent_raft_peer_lag_entries{${CLUSTER}})`,
    }),
    graph('Apply lag', 'short', {
      '{{instance}}': `assent_raft_commit_index{${NODES}} - assent_raft_applied_index`,
    }),
  ],
  [
    graph('Free space', 'bytes', eachNode('assent_log_disk_free_bytes')),
    graph('Raft log size', 'bytes', eachNode('assent_log_bytes')),
    graph('Unflushed state', 'bytes', eachNode('assent_store_overlay_bytes')),
    graph('State flushes', 'Bps', rate('assent_store_flushed_bytes_total')),
  ],
  [
    graph('Archive and backups: age of the latest file', 's', {
      '{{use}}': `min by (use) (assent_export_age_seconds{${NODES}})`,
    }),
    graph('Archive and backups: overdue', 's', {
      '{{use}}': `min by (use) (assent_export_overdue_seconds{${NODES}})`,
    }),
    graph('Archive and backups: failing', 'none', {
      '{{use}}': `min by (use) (assent_export_failing{${NODES}})`,
    }),
  ],
];

const PROCESSES = [
  [
    graph('Processor', 'percentunit', rate('process_cpu_seconds_total')),
    graph('Event loop stalls', 'percentunit', rate('assent_raft_late_timers_seconds_total')),
    graph('Garbage collection', 'percentunit', rate('nodejs_gc_duration_seconds_sum')),
  ],
  [
    graph(
      'Heap',
      'bytes',
      eachNode('nodejs_heap_size_used_bytes'),
      eachNode('assent_heap_limit_bytes', 'limit'),
    ),
    graph('Resident memory', 'bytes', eachNode('process_resident_memory_bytes')),
    graph('Open files', 'short', eachNode('process_open_fds')),
  ],
  [
    graph(
      'Client connections',
      'short',
      eachNode('assent_api_connections', 'HTTP'),
      eachNode('assent_grpc_connections', 'gRPC'),
    ),
    graph(
      'In-flight requests',
      'short',
      eachNode('assent_api_inflight_requests', 'HTTP'),
      eachNode('assent_grpc_inflight_calls', 'gRPC'),
      eachNode('assent_api_waiting_requests', 'HTTP, waiting'),
      eachNode('assent_grpc_waiting_calls', 'gRPC, waiting'),
    ),
    graph(
      'In-flight calls to services',
      'short',
      eachNode('assent_scheduler_calls_inflight', 'in flight'),
      eachNode('assent_scheduler_calls_queued', 'queued'),
    ),
  ],
  [
    graph('Log lines', 'ops', rate('assent_log_lines_total', 'level')),
    graph('Nodes by version', 'none', {
      '{{version}}': `count by (version) (assent_build_info{${NODES}})`,
    }),
    graph('Uptime', 's', {
      '{{instance}}': `time() - process_start_time_seconds{${NODES}}`,
    }),
    graph('Time until certificates expire', 's', {
      '{{instance}} {{use}} {{kind}}': `assent_tls_expiry_timestamp_seconds{${NODES}} - time()`,
    }),
  ],
  [
    graph('etcd requests', 'ops', rate('assent_etcd_operations_total', 'purpose, outcome')),
    graph('Registered in etcd', 'none', { '{{instance}}': `assent_etcd_registered{${NODES}}` }),
  ],
];

export const DASHBOARDS = [
  dashboard('assent-overview', 'Assent: overview', OVERVIEW),
  dashboard('assent-raft', 'Assent: Raft and storage', RAFT),
  dashboard('assent-nodes', 'Assent: nodes', PROCESSES),
];
