// Everything that `npm run bench` can run, and how its arguments choose one.

type BuildScript = 'build' | 'build:programs' | 'build:client';

export interface Benchmark {
  readonly name: string;
  readonly summary: string;
  /** The npm scripts that run first. */
  readonly builds: readonly BuildScript[];
  /** Below bench/. */
  readonly file: string;
  /** They precede those of the user, which can so override them. */
  readonly args: readonly string[];
}

const NOTHING: readonly BuildScript[] = [];
const PROGRAMS: readonly BuildScript[] = ['build:programs'];
const EVERYTHING: readonly BuildScript[] = ['build'];

const PATTERN_KINDS =
  'two-branches-wait,grpc-saga-wait,tcc-wait,grpc-tcc-wait,xa-wait,grpc-xa-wait,msg-wait,grpc-msg-wait,workflow,grpc-workflow';

function benchmark(name: string, builds: readonly BuildScript[], summary: string): Benchmark {
  return { name, summary, builds, file: `${name}.ts`, args: [] };
}

function inFolder(name: string, builds: readonly BuildScript[], summary: string): Benchmark {
  return { ...benchmark(name, builds, summary), file: `${name}/run.ts` };
}

export const BENCHMARKS: readonly Benchmark[] = [
  benchmark('compare', EVERYTHING, 'Sagas in Assent, in dtm and in a minimal replicated server'),
  benchmark('cpu', EVERYTHING, 'The CPU time of a saga, against another build or with signing'),
  benchmark('failover', PROGRAMS, 'The downtime when the leader is killed, paused or stopped'),
  inFolder('features', EVERYTHING, 'The CPU time of each feature through each interface'),
  benchmark('intake', PROGRAMS, 'A checkout behind a batch, and what a worker takes of a backlog'),
  inFolder('micro', NOTHING, 'Encoding, the log, consensus and command execution (the default)'),
  inFolder('open-loop', PROGRAMS, 'Goodput, latency and CPU from light load to overload'),
  benchmark(
    'page',
    NOTHING,
    'Writes the results of other benchmarks into docs/internals/benchmarks.md',
  ),
  {
    ...benchmark('patterns', EVERYTHING, 'Every pattern over HTTP and gRPC, beside dtm on Redis'),
    file: 'compare.ts',
    args: ['--systems', 'assent,dtm-redis', '--clients', '64', '--kinds', PATTERN_KINDS],
  },
  benchmark('pause-rules', NOTHING, 'What a thousand pause rules add to the CPU time of a saga'),
  benchmark('paused', PROGRAMS, 'What paused workflows cost the leader, and how they drain'),
  inFolder('payout', PROGRAMS, 'A payout to 100,000 sellers while leaders and workers are killed'),
  benchmark(
    'pending-payments',
    PROGRAMS,
    'What payments that are pending at their provider cost the leader',
  ),
  inFolder('production', PROGRAMS, 'Slow services, TLS, distant nodes, slow disks, a full store'),
  benchmark('python-sleepers', PROGRAMS, 'What sleeping workflows hold in a Python worker'),
  benchmark('restarts', PROGRAMS, 'What a leader kill and a rolling restart refuse under load'),
  inFolder('slow-services', PROGRAMS, 'Services that are slow, hang or collapse'),
  benchmark('steady', EVERYTHING, 'Millions of stored sagas, while retention deletes old ones'),
  benchmark('tombstones', NOTHING, 'The bytes that a remembered gid takes'),
  inFolder('workflows', [...PROGRAMS, 'build:client'], 'Assent beside Restate, Temporal and DBOS'),
];

export type Choice =
  | { readonly kind: 'list' }
  | { readonly kind: 'unknown'; readonly name: string }
  | { readonly kind: 'run'; readonly benchmark: Benchmark; readonly args: readonly string[] };

export function choose(words: readonly string[]): Choice {
  const [name, ...args] = words;
  if (name === '--list' || name === '--help') return { kind: 'list' };
  if (name === undefined || name.startsWith('-')) return choose(['micro', ...words]);
  const found = BENCHMARKS.find((each) => each.name === name);
  return found === undefined
    ? { kind: 'unknown', name }
    : { kind: 'run', benchmark: found, args: [...found.args, ...args] };
}
