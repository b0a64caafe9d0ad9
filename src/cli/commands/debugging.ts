// assent log and assent debug: log levels, recent log lines, and debug bundles.

import type { OutputOf } from '../../contract/command.ts';
import type { LogModule, ResponseOf } from '../../contract/index.ts';
import { fromAllMembers, type MemberResponse } from '../all-members.ts';
import { command } from '../definition.ts';
import { type Exit, usageFailure } from '../failure.ts';
import {
  boundedDuration,
  CHANGE_OPTIONS,
  choice,
  integer,
  list,
  many,
  optional,
  orElse,
  parsed,
  REASON,
  text,
} from '../parameters.ts';
import { durationText, parsedOrUndefined, pluralize } from '../text.ts';
import type { Lines, View } from '../view.ts';

const LEVELS = ['debug', 'info', 'warn', 'error'] as const;
const MODULES = Object.values({
  node: 'node',
  api: 'api',
  access: 'access',
  txn: 'txn',
  raft: 'raft',
  peer: 'peer',
  storage: 'storage',
  jobs: 'jobs',
  alerts: 'alerts',
  webhooks: 'webhooks',
  egress: 'egress',
  etcd: 'etcd',
  tls: 'tls',
} as const satisfies { [M in LogModule]: M });

const NODE = optional(list(integer('Limit to the members with these ids.')));
/** The timeout is extended, because a node waits for the audit log and for unresponsive members. */
const CALL_OPTIONS = { effect: 'idempotent', extraTimeoutMs: 15_000 } as const;

const OVERRIDE = parsed(
  'level',
  `MODULE=LEVEL, or LEVEL for all modules. The modules are ${MODULES.join(', ')}.`,
  `LEVEL or MODULE=LEVEL, with one of the levels ${LEVELS.join(', ')} and one of the modules ${MODULES.join(', ')}`,
  (arg) => {
    const [, nameArg = 'all', wanted] = /^(?:(\w+)=)?(\w+)$/.exec(arg) ?? [];
    const module = (['all', ...MODULES] as const).find((one) => one === nameArg);
    const level = LEVELS.find((one) => one === wanted);
    return module && level && { module, level };
  },
);

function exit({ nodes }: { readonly nodes: readonly MemberResponse[] }): Exit {
  return nodes.some(({ problem }) => problem !== null) ? 'partly' : 'ok';
}

function showMissing(nodes: readonly MemberResponse[]): Lines {
  return nodes.map(
    ({ nodeId, problem }) => problem !== null && `Node ${nodeId} is missing: ${problem}.`,
  );
}

function showLevels({ nodes }: ResponseOf<'GET /v1/log/levels'>, view: View): Lines {
  const rows = nodes.flatMap(({ nodeId, answer }) =>
    answer === null
      ? []
      : [
          { nodeId, scope: 'logging.level', level: answer.level, leftMs: null },
          ...answer.modules.map((one) => ({ nodeId, scope: one.module, ...one })),
          ...answer.gids.map((one) => ({
            nodeId,
            scope: `gid ${one.gid}`,
            level: 'debug',
            ...one,
          })),
        ],
  );
  return [
    view.table(rows, {
      node: ({ nodeId }) => nodeId,
      scope: ({ scope }) => scope,
      level: ({ level }) => level,
      'expires in': ({ leftMs }) => (leftMs === null ? null : durationText(leftMs)),
    }),
    showMissing(nodes),
  ];
}

const change = command({
  name: 'log level',
  summary: 'Override the log level temporarily, for modules or for one gid.',
  details: 'Works without a quorum. When the override expires, logging.level applies again.',
  example: 'raft=debug --for 10m',
  args: { levels: optional(many(OVERRIDE)) },
  options: {
    gid: optional(text('gid', 'Log everything about this transaction. It need not exist yet.')),
    for: orElse('10m', boundedDuration('Duration of the override.')),
    node: NODE,
    ...CHANGE_OPTIONS,
  },
  prints: ['POST /v1/log/levels'],
  plan({ levels = [], gid, for: forMs }) {
    // `debug --gid X` looks as if it applied to one gid. It would apply to all, slow a busy
    // cluster, and evict that gid's lines from the log buffer.
    if (gid !== undefined && levels.some(({ module }) => module === 'all')) {
      throw usageFailure(
        'a level without a module applies to all transactions, so it cannot be combined with --gid',
        'Omit the level: --gid alone logs everything about this transaction.',
      );
    }
    const wanted = levels.map(({ module, level }) => `${module} at ${level}`);
    if (gid !== undefined) wanted.push(`everything about ${gid}`);
    if (wanted.length > 0)
      return `For ${durationText(forMs)}, the nodes will log ${wanted.join(', ')}.`;
    throw usageFailure(
      'give a level such as raft=debug, or --gid',
      '"assent log show" shows the levels.',
    );
  },
  run: ({ levels: modules, gid, for: forMs, node, reason }, { cluster }) =>
    fromAllMembers(cluster, node, (at, nodeIds) =>
      at.call('POST /v1/log/levels', { modules, gid, forMs, nodeIds, reason }, CALL_OPTIONS),
    ),
  show: (result, view) => [
    showLevels(result, view),
    view.next({ 'Read the lines': 'log tail', 'Reset now': 'log reset' }),
  ],
  exit,
});

const show = command({
  name: 'log show',
  summary: 'Show the log levels of all nodes, and when overrides expire.',
  prints: ['GET /v1/log/levels'],
  run: (_input, { cluster }) =>
    fromAllMembers(cluster, undefined, (at, nodeIds) =>
      at.call('GET /v1/log/levels', { nodeIds }, CALL_OPTIONS),
    ),
  show: showLevels,
  exit,
});

const reset = command({
  name: 'log reset',
  summary: 'Remove all log level overrides.',
  options: { node: NODE, ...CHANGE_OPTIONS },
  prints: ['POST /v1/log/levels/reset'],
  plan: () => 'The nodes will return to logging.level.',
  run: ({ node, reason }, { cluster }) =>
    fromAllMembers(cluster, node, (at, nodeIds) =>
      at.call('POST /v1/log/levels/reset', { nodeIds, reason }, CALL_OPTIONS),
    ),
  show: showLevels,
  exit,
});

function lineText({
  ts,
  nodeId,
  level,
  module,
  msg,
  ...fields
}: Readonly<Record<string, unknown>>): string {
  const pairs = Object.entries(fields).map(
    ([name, value]) =>
      `${name}=${typeof value === 'string' && /^[^\s"]+$/.test(value) ? value : JSON.stringify(value)}`,
  );
  return [
    ts,
    `node ${String(nodeId)}`,
    String(level).padEnd(5),
    String(module).padEnd(7),
    msg,
    pairs.join(' '),
  ]
    .map(String)
    .join('  ')
    .trimEnd();
}

const tail = command({
  name: 'log tail',
  summary: 'Show recent log lines from all nodes, sorted by time.',
  example: '--gid order-17',
  options: {
    gid: optional(text('gid', 'Filter by transaction.')),
    module: optional(choice('module', 'Filter by module.', MODULES)),
    level: optional(choice('level', 'Minimum severity.', LEVELS)),
    limit: orElse('100', integer('Number of lines.', 1, 1_000)),
    node: NODE,
  },
  prints: ['logLines'],
  async run({ gid, module, level, limit, node }, { cluster }) {
    const { nodes } = await fromAllMembers(cluster, node, (at, nodeIds) =>
      at.call('GET /v1/log/lines', { gid, module, level, limit, nodeIds }, CALL_OPTIONS),
    );
    const lines = nodes
      .flatMap(({ answer }) => answer?.lines ?? [])
      .map((line) => (parsedOrUndefined(line) ?? {}) as Record<string, unknown>)
      .sort((one, other) => Date.parse(String(one['ts'])) - Date.parse(String(other['ts'])))
      .slice(-limit);
    return { lines, nodes: nodes.map(({ nodeId, problem }) => ({ nodeId, problem })) };
  },
  show: ({ lines, nodes }) => [
    lines.length === 0 && 'No matching lines are buffered.',
    lines.map(lineText),
    showMissing(nodes),
  ],
  exit,
});

const bundle = command({
  name: 'debug bundle',
  summary: 'Save the status, settings, metrics and logs of all nodes to one file.',
  details:
    'The bundle has no secrets or payloads. One endpoint is enough to reach all nodes. If parts are missing, it is still saved, and the exit code is 8.',
  example: 'incident.tar.gz --profile 5s',
  args: { file: optional(text('file', 'Output file. Defaults to a timestamped name.')) },
  options: {
    profile: optional(boundedDuration('Include a CPU profile of each node, of up to 5s.')),
    node: NODE,
    reason: optional(REASON),
  },
  prints: ['bundle'],
  async run({ file: nameArg, profile: profileMs, node, reason }, { cluster }) {
    const { bundleOf } = await import('../bundle.ts');
    const { writeFileAtomically } = await import('../atomic-file.ts');
    const file =
      nameArg ?? `assent-debug-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.tar.gz`;
    let saved: OutputOf<'bundle'> = { file, bytes: 0, nodeIds: [], missing: [] };
    async function* content() {
      const reports = await fromAllMembers(cluster, node, (at, nodeIds) =>
        at.call(
          'POST /v1/debug/reports',
          { profileMs, nodeIds, reason },
          { ...CALL_OPTIONS, effect: 'none' },
        ),
      );
      const { archive, ...contents } = await bundleOf(cluster, reports);
      saved = { file, bytes: archive.length, ...contents };
      yield archive;
    }
    await writeFileAtomically(file, content());
    return saved;
  },
  show: ({ file, bytes, nodeIds, missing }) => [
    `Saved ${file} (${pluralize(bytes, 'byte')}), from ${pluralize(nodeIds.length, 'node')}.`,
    missing.length === 0 ? 'Nothing is missing.' : 'These parts are missing:',
    missing.map(({ part, problem }) => `  ${part}: ${problem}`),
  ],
  exit: ({ missing }) => (missing.length === 0 ? 'ok' : 'partly'),
});

export const DEBUGGING_COMMANDS = [change, show, reset, tail, bundle];
