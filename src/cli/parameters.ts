// The kinds of arguments and options, and the options that many commands share.

import { UNITS_MS } from '../shared/durations.ts';

export interface Parameter<T> {
  readonly help: string;
  /** What the help shows for the value. A flag has none. */
  readonly placeholder?: string;
  readonly isOptional?: boolean;
  readonly isMany?: boolean;
  readonly short?: string;
  /** The environment variable to fall back on. */
  readonly envVar?: string;
  readonly fallback?: string;
  readonly choices?: readonly string[];
  /** Parses the given values. @throws RangeError whose message begins with "must" */
  readonly read: (args: readonly string[]) => T;
}

export type Parameters = Readonly<Record<string, Parameter<unknown>>>;
export type Values<P extends Parameters> = { readonly [K in keyof P]: ReturnType<P[K]['read']> };

/**
 * A parameter with one value. `parse` returns undefined for an invalid one, and `allowed` describes
 * the valid ones in the error message.
 */
export function parsed<T>(
  placeholder: string,
  help: string,
  allowed: string,
  parse: (arg: string) => T | undefined,
): Parameter<T> {
  const read = ([arg, ...more]: readonly string[]): T => {
    if (arg === undefined) throw new RangeError('must be given');
    if (more.length > 0) throw new RangeError('must be given only once');
    const value = parse(arg);
    if (value === undefined) throw new RangeError(`must be ${allowed}, got ${JSON.stringify(arg)}`);
    return value;
  };
  return { placeholder, help, read };
}

/**
 * Rejects an empty value: it is usually an unset shell variable, and as a filter would match
 * everything.
 */
export function text(placeholder: string, help: string): Parameter<string> {
  return parsed(placeholder, help, 'a non-empty string', (arg) => (arg === '' ? undefined : arg));
}

export function integer(help: string, min = 1, max = Number.MAX_SAFE_INTEGER): Parameter<number> {
  const allowed = `an integer from ${min}${max === Number.MAX_SAFE_INTEGER ? '' : ` to ${max}`}`;
  return parsed('n', help, allowed, (arg) =>
    /^\d+$/.test(arg) && Number(arg) >= min && Number(arg) <= max ? Number(arg) : undefined,
  );
}

/** Parses a duration into milliseconds. */
export function duration(help: string): Parameter<number> {
  return parsed('duration', help, 'a duration such as 500ms, 90s, 5m, 2h or 7d', millisecondsOf);
}

/** A duration that is bounded, so that it fits a timer of this process. */
export function boundedDuration(help: string): Parameter<number> {
  return parsed('duration', help, 'a duration from 1ms to 24h, such as 10s', (arg) => {
    const ms = millisecondsOf(arg) ?? 0;
    return ms >= 1 && ms <= 86_400_000 ? ms : undefined;
  });
}

/** Parses a time in UTC, so that a command line means the same on every machine. */
export function timestamp(help: string): Parameter<number> {
  return parsed('timestamp', help, 'a UTC timestamp such as 2026-12-17T09:30:00Z', (arg) => {
    const ms = Date.parse(arg);
    const normalized = arg.replace(/(:\d\d)Z$/, '$1.000Z');
    return ms >= 0 && new Date(ms).toISOString() === normalized ? ms : undefined;
  });
}

function millisecondsOf(arg: string): number | undefined {
  const [, count, unit = ''] = /^(\d{1,8})(ms|[smhd])$/.exec(arg) ?? [];
  const unitMs = UNITS_MS.get(unit);
  return unitMs === undefined ? undefined : Number(count) * unitMs;
}

export function choice<const C extends string>(
  placeholder: string,
  help: string,
  choices: readonly C[],
): Parameter<C> {
  const allowed = `one of ${choices.join(', ')}`;
  return {
    ...parsed(placeholder, help, allowed, (arg) => choices.find((parameter) => parameter === arg)),
    choices,
  };
}

export function flag(help: string): Parameter<boolean> {
  return { help, isOptional: true, read: (args) => args.length > 0 };
}

export function optional<T>(parameter: Parameter<T>): Parameter<T | undefined> {
  return {
    ...parameter,
    isOptional: true,
    read: (args) => (args.length === 0 ? undefined : parameter.read(args)),
  };
}

export function orElse<T>(fallback: string, parameter: Parameter<T>): Parameter<T> {
  return {
    ...parameter,
    fallback,
    isOptional: true,
    read: (args) => parameter.read(args.length === 0 ? [fallback] : args),
  };
}

/** An argument that takes all remaining command-line values. */
export function many<T>(parameter: Parameter<T>): Parameter<T[]> {
  return {
    ...parameter,
    isMany: true,
    read: (args) => args.map((arg) => parameter.read([arg])),
  };
}

/** An option whose values are separated by commas, or that is given several times. */
export function list<T>(parameter: Parameter<T>, separator = /,/): Parameter<T[]> {
  const read = (args: readonly string[]): T[] =>
    args.length === 0
      ? [parameter.read([])]
      : args.flatMap((arg) => arg.split(separator)).map((arg) => parameter.read([arg.trim()]));
  return { ...parameter, placeholder: `${parameter.placeholder ?? ''},…`, read };
}

export const endpoint = parsed(
  'url',
  'Nodes to try, in order.',
  'an address such as https://10.0.0.1:36789, without a path',
  (arg) => {
    // The usual validation error would show the password.
    if (arg.includes('@')) throw new RangeError('must not have a user or a password');
    const normalized = arg.includes('://') ? arg : `http://${arg}`;
    if (!/^https?:/.test(normalized) || !URL.canParse(normalized)) return undefined;
    const { origin, href } = new URL(normalized);
    return href === `${origin}/` ? origin : undefined;
  },
);

function file(envVar: string, help: string): Parameter<string | undefined> {
  return { ...optional(text('file', help)), envVar };
}

export const GLOBAL_OPTIONS = {
  endpoints: { ...orElse('http://127.0.0.1:36789', list(endpoint)), envVar: 'ASSENT_ENDPOINTS' },
  clusterDir: {
    ...optional(
      text('dir', 'Take the endpoints, CA and admin token from this folder of "assent init".'),
    ),
    envVar: 'ASSENT_CLUSTER_DIR',
  },
  tokenFile: optional(text('file', 'Read the token from this file instead of ASSENT_TOKEN.')),
  ca: file('ASSENT_CA', 'CA certificate for verifying the nodes.'),
  cert: file('ASSENT_CERT', 'Client certificate, for mutual TLS.'),
  key: file('ASSENT_KEY', 'Private key of the client certificate.'),
  timeout: orElse('15s', boundedDuration('How long to wait for a node, and for a leader.')),
  json: flag('Print JSON with a stable schema.'),
  wide: flag('Do not wrap lines.'),
};

export type Globals = Values<typeof GLOBAL_OPTIONS>;

export const REASON = text('text', 'Reason, for the audit log.');

export const CHANGE_OPTIONS = {
  reason: optional(REASON),
  dryRun: flag('Preview the change without making it.'),
  yes: { ...flag('Skip the confirmation prompt.'), short: 'y' },
};
