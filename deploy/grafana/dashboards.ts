// What the dashboards show. The first says what is wrong, and the other two help to find out why.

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

/** Every node counts all transactions. The leader has the newest state; without one, any node is better than none. */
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
    stat('Voters that may fail', 'none', `max(assent_raft_failure_tolerance{${CLUSTER}})`, [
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
    graph('Alerts that fire', 'none', {
      '{{alertname}}': `count by (alertname) (ALERTS{${CLUSTER},alertstate="firing"})`,
    }),
    graph('Transactions', 'ops', {
      '{{event}}': `sum by (event) (${counted('assent_transactions_per_second')})`,
    }),
    graph('Requests that the cluster has failed', 'percentunit', { share: ERROR_SHARE }),
  ],
  [
    graph('Unfinished transactions', 'short', {
      '{{model}} {{status}}': `sum by (model, status) (${UNFINISHED})`,
    }),
    graph('Age of the oldest', 's', { '{{model}}': `max by (model) (${OLDEST})` }),
    graph('Stuck transactions', 'short', { '{{cause}}': `sum by (cause) (${STUCK})` }),
  ],
  [
    graph('Requests', 'reqps', rate('assent_api_requests_total', 'api, status', CLUSTER)),
    graph('Errors', 'reqps', rate('assent_api_rejected_total', 'code', CLUSTER)),
    graph(
      'Time to answer, with waits for results (p99)',
      's',
      p99('assent_api_request_duration_seconds', 'api', CLUSTER),
    ),
  ],
  [
    graph('Answers of targets', 'ops', rate('assent_target_calls_total', 'result', CLUSTER)),
    graph(
      'Calls without a result',
      'ops',
      rate('assent_target_calls_total', 'target', `${CLUSTER},result!~"success|failure|ongoing"`),
    ),
    graph(
      'Time of a call (p99)',
      's',
      p99('assent_target_call_duration_seconds', 'target', CLUSTER),
    ),
    graph('Targets that are held back', 'none', {
      paused: `max(assent_targets_paused{${CLUSTER}})`,
      limited: `max(assent_targets_limited{${CLUSTER}})`,
      unreachable: `max(assent_scheduler_targets_broken{${CLUSTER}})`,
    }),
  ],
  [
    graph('Addresses left out and failed look-ups, in 5 minutes', 'none', {
      '{{event}}': `sum by (event) (increase(assent_discovery_events_total{${CLUSTER}}[5m]))`,
    }),
  ],
  [
    graph(
      'Deliveries to web hooks',
      'ops',
      rate('assent_webhook_attempts_total', 'result', CLUSTER),
    ),
    graph('Events of web hooks', 'short', {
      '{{hook}} waiting': `max by (hook) (assent_webhook_waiting_events{${CLUSTER}})`,
      '{{hook}} dead': `max by (hook) (assent_webhook_dead_letters{${CLUSTER}})`,
      '{{hook}} dropped': `max by (hook) (assent_webhook_dropped_events{${CLUSTER}})`,
    }),
    graph('Age of the oldest waiting event', 's', {
      '{{hook}}': `max by (hook) (assent_webhook_oldest_age_seconds{${CLUSTER}})`,
    }),
  ],
];

const RAFT = [
  [
    stat('Nodes that answer', 'none', `sum(up{${CLUSTER}})`),
    stat('Voters', 'none', `max(assent_raft_voters{${CLUSTER}})`),
    stat('Learners', 'none', `max(assent_raft_learners{${CLUSTER}})`),
    stat('Cluster version', 'none', `max(assent_raft_cluster_version{${CLUSTER}})`),
    stat('Possible cluster version', 'none', `min(assent_raft_cluster_version_max{${CLUSTER}})`),
    stat('Quarantine', 'bool_yes_no', `max(assent_quarantined{${CLUSTER}})`, ['green', 1, 'red']),
  ],
  [
    graph('Who leads', 'none', eachNode('assent_raft_is_leader')),
    graph('Term', 'none', eachNode('assent_raft_term')),
    graph(
      'Connections between nodes',
      'none',
      eachNode('assent_peer_connected', 'to node {{peer}}'),
    ),
  ],
  [
    graph('Time to commit (p99)', 's', p99('assent_raft_commit_duration_seconds')),
    graph('Time to write to disk (p99)', 's', p99('assent_log_fsync_duration_seconds')),
    graph('Time to apply (p99)', 's', p99('assent_raft_apply_duration_seconds')),
  ],
  [
    graph('Commands', 'ops', rate('assent_raft_commands_total')),
    graph('Entries behind the leader', 'short', {
      'node {{peer}}': `max by (peer) (assent_raft_peer_lag_entries{${CLUSTER}})`,
    }),
    graph('Entries to apply', 'short', {
      '{{instance}}': `assent_raft_commit_index{${NODES}} - assent_raft_applied_index`,
    }),
  ],
  [
    graph('Free space', 'bytes', eachNode('assent_log_disk_free_bytes')),
    graph('Size of the log', 'bytes', eachNode('assent_log_bytes')),
    graph('Changes of the state in memory', 'bytes', eachNode('assent_store_overlay_bytes')),
    graph('Writes of the state', 'Bps', rate('assent_store_flushed_bytes_total')),
  ],
  [
    graph('Archive and backups: age of the newest file', 's', {
      '{{use}}': `min by (use) (assent_safekeeping_age_seconds{${NODES}})`,
    }),
    graph('Archive and backups: overdue', 's', {
      '{{use}}': `min by (use) (assent_safekeeping_overdue_seconds{${NODES}})`,
    }),
    graph('Archive and backups: failing', 'none', {
      '{{use}}': `min by (use) (assent_safekeeping_failing{${NODES}})`,
    }),
  ],
];

const PROCESSES = [
  [
    graph('Processor', 'percentunit', rate('process_cpu_seconds_total')),
    graph('Time held up', 'percentunit', rate('assent_raft_late_timers_seconds_total')),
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
      'Connections of clients',
      'short',
      eachNode('assent_api_connections', 'HTTP'),
      eachNode('assent_grpc_connections', 'gRPC'),
    ),
    graph(
      'Requests being served',
      'short',
      eachNode('assent_api_inflight_requests', 'HTTP'),
      eachNode('assent_grpc_inflight_calls', 'gRPC'),
    ),
    graph(
      'Calls of services',
      'short',
      eachNode('assent_scheduler_calls_inflight', 'under way'),
      eachNode('assent_scheduler_calls_queued', 'queued'),
    ),
  ],
  [
    graph('Lines of the log', 'ops', rate('assent_log_lines_total', 'level')),
    graph('Nodes by version', 'none', {
      '{{version}}': `count by (version) (assent_build_info{${NODES}})`,
    }),
    graph('Time since the start', 's', {
      '{{instance}}': `time() - process_start_time_seconds{${NODES}}`,
    }),
    graph('Time until certificates expire', 's', {
      '{{instance}} {{use}} {{kind}}': `assent_tls_expiry_timestamp_seconds{${NODES}} - time()`,
    }),
  ],
  [
    graph('Requests to etcd', 'ops', rate('assent_etcd_operations_total', 'purpose, outcome')),
    graph('Registered in etcd', 'none', { '{{instance}}': `assent_etcd_registered{${NODES}}` }),
  ],
];

export const DASHBOARDS = [
  dashboard('assent-overview', 'Assent: overview', OVERVIEW),
  dashboard('assent-raft', 'Assent: Raft and storage', RAFT),
  dashboard('assent-nodes', 'Assent: nodes', PROCESSES),
];
