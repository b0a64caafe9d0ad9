// Reads dtm's settings as dtm does: its defaults, then its environment variables, then its file.

import { parseDocument } from 'yaml';
import type { InputOf } from '../../contract/index.ts';
import { fileFailure, usageFailure } from '../failure.ts';
import { readYamlText } from '../input-files.ts';
import type { Terminal } from '../terminal.ts';

const DRIVERS = ['boltdb', 'mysql', 'postgres', 'redis'] as const;
const PORTS = { boltdb: 0, mysql: 3_306, postgres: 5_432, redis: 6_379 };

/** The connection settings of dtm's database. */
export interface StoreSettings {
  readonly driver: (typeof DRIVERS)[number];
  readonly host: string;
  readonly port: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
  readonly schema: string;
  readonly globalTable: string;
  readonly branchTable: string;
  readonly redisPrefix: string;
  readonly boltFile: string;
  readonly timeZone: string | undefined;
}

export interface DtmConfig {
  readonly store: StoreSettings;
  readonly settings: InputOf<'POST /v1/migration/transactions'>['settings'];
  /** How long dtm may take to notice a change of a message topic's subscribers. */
  readonly topicDelayMs: number;
}

export interface StoreOptions {
  readonly dtmConfig: string | undefined;
  readonly boltFile: string;
  readonly timeZone: string | undefined;
}

/** @throws Failure */
export function readDtmConfig(
  options: StoreOptions,
  environment: Terminal['environment'],
): DtmConfig {
  const inFile = fileOf(options.dtmConfig);
  const text = (path: string, fallback = ''): string => {
    const envVar = path
      .replace(/([a-z])([A-Z])/g, '$1_$2')
      .replace('.', '_')
      .toUpperCase();
    return inFile(path) || environment[envVar] || fallback;
  };
  const count = (path: string, fallback: number): number => {
    const value = Number(text(path, String(fallback)));
    if (Number.isSafeInteger(value) && value >= 0 && value < 2 ** 31) return value;
    throw usageFailure(`dtm's setting ${path} must be a whole number, not "${text(path)}"`);
  };
  const driver = DRIVERS.find((one) => one === text('Store.Driver', 'boltdb'));
  if (driver === undefined) {
    throw usageFailure(
      `Store.Driver must be one of ${DRIVERS.join(', ')}, not "${text('Store.Driver')}"`,
    );
  }
  if (driver !== 'boltdb' && text('Store.Host') === '') {
    throw usageFailure(`dtm's settings have the driver ${driver}, but no Store.Host`);
  }
  const isSql = driver === 'mysql' || driver === 'postgres';
  return {
    store: {
      driver,
      host: text('Store.Host'),
      port: count('Store.Port', PORTS[driver]),
      user: text('Store.User'),
      password: text('Store.Password'),
      database: text('Store.Db', 'dtm'),
      schema: text('Store.Schema', 'public'),
      globalTable: text('Store.TransGlobalTable', 'trans_global'),
      branchTable: text('Store.TransBranchOpTable', 'trans_branch_op'),
      redisPrefix: text('Store.RedisPrefix', '{a}'),
      boltFile: options.boltFile,
      timeZone: options.timeZone ?? (text('TimeZoneOffset') || undefined),
    },
    settings: {
      timeoutToFailMs: 1_000 * (count('TimeoutToFail', 35) || 35),
      retryIntervalMs: 1_000 * (count('RetryInterval', 10) || 10),
      // In dtm, 0 means no timeout.
      requestTimeoutMs: 1_000 * (count('RequestTimeout', 3) || 3_600),
      hasLateResults: isSql && count('UpdateBranchSync', 0) === 0,
    },
    topicDelayMs: 1_000 * Math.min(count('ConfigUpdateInterval', 3), 10),
  };
}

/**
 * Returns a lookup by key, such as `Store.Host`. Values stay strings, so a password such as 007 is
 * unchanged.
 */
function fileOf(path: string | undefined): (key: string) => string {
  if (path === undefined) return () => '';
  const yaml = readYamlText(path);
  const document = parseDocument(yaml, {
    schema: 'failsafe',
    merge: true,
    prettyErrors: false,
  });
  const [error] = document.errors;
  if (error !== undefined) {
    // Reports only the error's code and line, because its message could quote the password.
    const line = yaml.slice(0, error.pos[0]).split('\n').length;
    throw fileFailure(path, `it is not valid YAML (${error.code}) in line ${line}`);
  }
  let all: unknown;
  try {
    all = document.toJS() ?? {};
  } catch {
    // This error could quote the password too, if it begins with `*` and is unquoted.
    throw fileFailure(path, 'it is not valid YAML (BAD_ALIAS)');
  }
  if (typeof all !== 'object')
    throw fileFailure(path, "it is not one of dtm's configuration files");
  return (key) => {
    const value = key
      .split('.')
      .reduce<unknown>((at, name) => (at as Record<string, unknown> | undefined)?.[name], all);
    return typeof value === 'string' && value !== '~' && value !== 'null' ? value : '';
  };
}
