// A node's logger: JSON lines, on stderr by default. Field names are a closed set, except for
// errors. Others are dropped and listed in `droppedFields`, so no client body, payload or header is
// logged. Messages are constants and values are bounded JSON, so no gid can forge a line.

import { type DestinationStream, pino } from 'pino';
import type { Logger } from '../../base/ports.ts';
import type { LogLevel, LogModule } from '../../contract/index.ts';
import type { Config } from '../config/index.ts';
import type { LogOutput } from './direct-output.ts';
import { LogLevels } from './log-levels.ts';
import { logDestination, standardOutput } from './outputs.ts';
import { RecentLines } from './recent-lines.ts';

/** Field names that may be logged. */
export const LOG_FIELDS: ReadonlySet<string> = new Set([
  'actor',
  'address',
  'alert',
  'applied',
  'appliedIndex',
  'attempt',
  'baseIndex',
  'bootId',
  'branchId',
  'bytes',
  'checksums',
  'clusterId',
  'code',
  'commitIndex',
  'comparedIndex',
  'count',
  'delayMs',
  'digest',
  'done',
  'dueAt',
  'durationMs',
  'entries',
  'err',
  'directory',
  'error',
  'expected',
  'file',
  'freeBytes',
  'freeBytesMin',
  'from',
  'generation',
  'gid',
  'hook',
  'id',
  'index',
  'key',
  'lagMs',
  'lane',
  'learners',
  'lastIndex',
  'leaderId',
  'leaderIdBefore',
  'logIndex',
  'lostFromIndex',
  'message',
  'nextTryAt',
  'nodeId',
  'offset',
  'op',
  'outcome',
  'outgoing',
  'path',
  'peer',
  'phase',
  'port',
  'reason',
  'repair',
  'role',
  'segment',
  'signal',
  'state',
  'status',
  'summary',
  'subject',
  'target',
  'term',
  'to',
  'traceId',
  'type',
  'version',
  'voters',
  'warning',
  // An operator's request to change the cluster.
  'wish',
  'wrongNodeId',
  'zone',
]);
const TEXT_LENGTH_MAX = 2_048;

/** Strips credentials, query and fragment from URLs, which library errors quote in full. */
export function withRedactedUrls(text: string): string {
  return text.replace(/:\/\/\S+/g, (url) =>
    url.replace(/[?#].*/, '').replace(/^:\/\/[^/]*@/, '://'),
  );
}

function bounded(value: unknown, isGid = false): unknown {
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'string') return value;
  const text = isGid ? value : withRedactedUrls(value);
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text;
}

/** JSON does not escape these control characters, but a terminal interprets them. */
const CONTROLS = /[\u007f-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

function escapeControls(json: string): string {
  return json.replace(CONTROLS, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Stack and code of an error and of its causes. */
function errorFields(error: Error, depth = 0): Readonly<Record<string, unknown>> {
  const { code } = error as { readonly code?: unknown };
  return {
    type: error.name,
    message: bounded(error.message),
    ...(code === undefined ? {} : { code }),
    stack: bounded(error.stack),
    ...(error.cause instanceof Error && depth < 4
      ? { cause: errorFields(error.cause, depth + 1) }
      : {}),
  };
}

function allowed(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const kept: Record<string, unknown> = {};
  const dropped: string[] = [];
  for (const [name, value] of Object.entries(fields)) {
    if (value instanceof Error) kept[name === 'error' ? 'err' : name] = errorFields(value);
    else if (LOG_FIELDS.has(name)) kept[name] = bounded(value, name === 'gid');
    else dropped.push(name);
  }
  if (dropped.length > 0) kept['droppedFields'] = dropped.join(',');
  return kept;
}

type Fields = Readonly<Record<string, unknown>>;

function gidOf({ gid }: Fields): string | undefined {
  return typeof gid === 'string' ? gid : undefined;
}

/** Used directly as a `Logger`, it logs as the module `node`. */
export class NodeLog implements Logger {
  readonly levels: LogLevels;
  readonly recent = new RecentLines();
  readonly debug = this.#method('node', 'debug');
  readonly info = this.#method('node', 'info');
  readonly warn = this.#method('node', 'warn');
  readonly error = this.#method('node', 'error');
  /** Counts dropped lines, once for each output that dropped them. */
  readonly droppedCount: () => number;
  /** Set while tracing is on. */
  traceIdOf: ((gid: string) => string | undefined) | undefined;
  readonly #output: Pick<Logger, LogLevel>;
  #lastLine = '';

  constructor(
    options: { readonly level: LogLevel; readonly nodeId: () => number },
    destination: DestinationStream & Partial<LogOutput> = standardOutput(2),
  ) {
    this.droppedCount = () => destination.droppedCount?.() ?? 0;
    this.levels = new LogLevels(options.level, () => performance.now());
    const streamWrite = (json: string): string => {
      this.#lastLine = escapeControls(json);
      return this.#lastLine;
    };
    this.#output = pino(
      {
        level: 'debug',
        base: null,
        // A node that joins a cluster gets its id while it runs.
        mixin: () => ({ nodeId: options.nodeId() }),
        messageKey: 'msg',
        hooks: { streamWrite },
        // Errors arrive here as plain fields already.
        serializers: { err: (fields: unknown) => fields },
        timestamp: () => `,"ts":"${new Date().toISOString()}"`,
        formatters: { level: (label) => ({ level: label }) },
      },
      destination,
    );
  }

  of(module: LogModule): Required<Logger> {
    return {
      isDebugging: () => this.levels.allows(module, 'debug'),
      debug: this.#method(module, 'debug'),
      info: this.#method(module, 'info'),
      warn: this.#method(module, 'warn'),
      error: this.#method(module, 'error'),
    };
  }

  /** Writes a line whatever the levels say. */
  write(module: LogModule, level: LogLevel, fields: Fields, message: string): void {
    const gid = gidOf(fields);
    const traceId = gid === undefined ? undefined : this.traceIdOf?.(gid);
    this.#output[level]({ module, traceId, ...allowed(fields) }, message);
    this.recent.add({ level, module, gid, text: this.#lastLine.trimEnd() });
  }

  #method(module: LogModule, level: LogLevel) {
    return (fields: Fields, message: string): void => {
      if (this.levels.allows(module, level, gidOf(fields)))
        this.write(module, level, fields, message);
    };
  }
}

/** @throws ConfigError for a file that cannot be opened */
export function nodeLog({ logging, node }: Config, nodeId = () => node.id): NodeLog {
  return new NodeLog(
    { level: logging.level, nodeId },
    logDestination(logging.outputs, node.dataDir),
  );
}
