// Loads a node's settings from file, environment and flags, then validates and freezes them.
//
// Precedence: flag > environment > file > default. For dtm's keys the file wins over the environment,
// as in dtm. Two names for one setting in the same source must agree.
//
// Invariant: whoever holds a Config holds a valid one; all problems are reported at once.

import { nodeLocalArchiveProblems, readAwsEnvironment } from './archive.ts';
import { configProblems } from './checks.ts';
import { discoveryDefaults, discoveryWarnings, isUnknownDriver } from './discovery.ts';
import { DTM_KEYS } from './dtm-keys.ts';
import { readGoEnvironment } from './proxies.ts';
import { type Config, SCHEMA, SETTINGS } from './schema.ts';
import {
  type Assignment,
  type Findings,
  readEnvironment,
  readFlags,
  record,
  warnOfSingleUnderscores,
} from './sources.ts';
import { readOtelEnvironment } from './tracing.ts';
import { parseSetting, type SettingValue } from './values.ts';
import { lookalikesIn, readYaml } from './yaml-file.ts';

export { isPostableUrl } from './checks.ts';
export {
  configuredRegistryHostsOf,
  defaultNamespacesOf,
  type OwnRegistry,
  ownRegistryOf,
} from './discovery.ts';
export { exposureWarnings } from './exposure.ts';
export { LiveSettings } from './live-settings.ts';
export { type ProxyChoice, proxyChoiceOf } from './proxies.ts';
export type { Config } from './schema.ts';
export { RESET_FLAG } from './sources.ts';
export { readPairs } from './tracing.ts';

export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`the configuration is not valid:\n  ${problems.join('\n  ')}`);
    this.problems = problems;
  }
}

export interface ConfigSources {
  readonly file: { readonly name: string; readonly text: string } | undefined;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** systemd's credentials by setting path (credentials.ts). They rank like the environment. */
  readonly credentials?: ReadonlyMap<string, string>;
  readonly flags: ReadonlyMap<string, string>;
  /** Values by setting path that replace the usual defaults. */
  readonly defaults?: ReadonlyMap<string, SettingValue> | undefined;
}

export interface LoadedConfig {
  readonly config: Config;
  /** The source of each non-default setting, by path. */
  readonly origins: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

const RANK = { file: 0, environment: 1, flag: 2 } as const;
const DTM_NAMES: ReadonlySet<string> = new Set(DTM_KEYS.map(({ key }) => key));
const ADDRESS_LISTS = ['allowedAddresses', 'deniedAddresses', 'trustedProxies'].map(
  (key) => `security.${key}`,
);

/** Picks the effective one of two assignments to a setting. `later` has no lower rank. */
function winner(earlier: Assignment, later: Assignment, findings: Findings): Assignment {
  const isSame = String(earlier.value) === String(later.value);
  if (!isSame && earlier.rank === later.rank && earlier.name !== later.name) {
    findings.problems.push(
      `${earlier.origin}: ${earlier.name} and ${later.origin}: ${later.name} disagree`,
    );
  }
  const isDtmKey = earlier.name === later.name && DTM_NAMES.has(later.name);
  if (!isSame && isDtmKey && earlier.rank === 'file' && later.rank === 'environment') {
    findings.warnings.push(`${later.origin} is overridden by ${earlier.origin}, as in dtm`);
    return earlier;
  }
  return later;
}

function winners(findings: Findings): ReadonlyMap<string, Assignment> {
  const byPath = new Map<string, Assignment>();
  for (const one of findings.assignments.toSorted((a, b) => RANK[a.rank] - RANK[b.rank])) {
    const other = byPath.get(one.path);
    byPath.set(one.path, other === undefined ? one : winner(other, one, findings));
  }
  return byPath;
}

/** Defaults that depend on other settings. */
function applyDerivedDefaults(
  values: Map<string, SettingValue>,
  chosen: ReadonlyMap<string, Assignment>,
): void {
  // With an IPv4-only address list, listen on IPv4 only. Over IPv6, a client would bypass a
  // denylist, and not match an allowlist or a trusted proxy.
  const hasIpv4List = ADDRESS_LISTS.some((path) => /^[^:]+$/.test(values.get(path) as string));
  if (hasIpv4List && !chosen.has('listen.host') && values.get('listen.host') === '::')
    values.set('listen.host', '0.0.0.0');
  const interval = 'transactions.retryIntervalMs';
  const limit = 'transactions.retryIntervalMsMax';
  // dtm has no backoff limit, so its RetryInterval raises ours if needed.
  if (chosen.get(interval)?.name === 'RetryInterval' && !chosen.has(limit))
    values.set(limit, Math.max(Number(values.get(limit)), Number(values.get(interval))));
  // Clears the endpoint of an unknown driver. That of dtm's Polaris driver contains an access
  // token, which would be printed.
  if (isUnknownDriver(values.get('discovery.driver'))) values.set('discovery.endpoint', '');
}

function assemble(values: ReadonlyMap<string, SettingValue>): Config {
  const sections = Object.entries(SCHEMA).map(([section, settings]) => [
    section,
    Object.freeze(
      Object.fromEntries(
        Object.keys(settings).map((key) => [key, values.get(`${section}.${key}`)]),
      ),
    ),
  ]);
  return Object.freeze(Object.fromEntries(sections)) as Config;
}

/** @throws ConfigError with every problem found. */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const findings: Findings = { assignments: [], problems: [], warnings: [] };
  if (sources.file !== undefined) readYaml(sources.file.name, sources.file.text, findings);
  for (const [name, value] of sources.credentials ?? [])
    record(findings, { rank: 'environment', name, origin: `credential ${name}` }, value);
  readEnvironment(sources.environment, findings);
  readFlags(sources.flags, findings);

  const hasUnreadSources = findings.problems.length > 0 && findings.assignments.length === 0;
  readOtelEnvironment(sources.environment, findings);
  readAwsEnvironment(sources.environment, findings);
  readGoEnvironment(sources.environment, findings);
  warnOfSingleUnderscores(sources.environment, findings);
  const chosen = winners(findings);
  const inherited = discoveryDefaults(sources.environment);
  const invalidPaths: string[] = [];
  const values = new Map<string, SettingValue>();
  const origins = new Map<string, string>();
  for (const [path, setting] of SETTINGS) {
    values.set(path, sources.defaults?.get(path) ?? inherited.get(path) ?? setting.default);
    if (inherited.get(path)) origins.set(path, 'the environment');
    const assignment = chosen.get(path);
    if (assignment === undefined) continue;
    const parsed = parseSetting(assignment.value, setting);
    if (parsed.ok) {
      values.set(path, parsed.value);
      origins.set(path, assignment.origin);
    } else {
      invalidPaths.push(path);
      findings.problems.push(`${assignment.origin}: ${assignment.name} ${parsed.problem}`);
    }
  }
  applyDerivedDefaults(values, chosen);
  // A dtm configuration formats an empty data directory by itself only with BoltDB. With a shared
  // store, dtm may have replicas, and each would become a cluster of its own.
  const hasClusterSettings = [...chosen.keys()].some((path) =>
    /^(node\.|cluster\.|compat\.formatW)/.test(path),
  );
  if (findings.dtmStore === 'boltdb' && !hasClusterSettings)
    values.set('compat.formatWhenEmpty', true);
  const config = assemble(values);
  // A cross-check that involves an invalid setting would report its default value, so it is
  // dropped.
  const isReportable = (problem: string): boolean =>
    !invalidPaths.some((path) => problem.includes(path)) && !hasUnreadSources;
  findings.problems.push(
    ...configProblems(config).filter(isReportable),
    ...nodeLocalArchiveProblems(config),
  );
  const { file } = sources;
  const hints = file === undefined ? [] : lookalikesIn(file.name, file.text);
  if (findings.problems.length > 0) throw new ConfigError([...findings.problems, ...hints]);
  return {
    config,
    origins,
    warnings: [...findings.warnings, ...hints, ...discoveryWarnings(config)],
  };
}
export { formerlyOpenProblem } from './upgrade.ts';
