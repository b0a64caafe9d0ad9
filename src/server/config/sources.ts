// Reads settings from the environment and from flags, and resolves dtm's keys.
// An assignment remembers where it was made, so that an error can point there.

import { DTM_KEYS, type DtmKey, dtmEnvironmentName, isInEnvironment } from './dtm-keys.ts';
import { convertDtmValue } from './dtm-values.ts';
import { SETTINGS } from './schema.ts';
import { fullPathSuggestion, suggestion } from './suggestions.ts';

export type SourceRank = 'file' | 'environment' | 'flag';

export interface Assignment {
  readonly path: string;
  readonly value: unknown;
  readonly rank: SourceRank;
  /** The name as it was written: ours or dtm's. */
  readonly name: string;
  /** Where it was set, for messages, such as "flag --node.id". */
  readonly origin: string;
}

/** The values, errors and warnings collected while the configuration sources are read. */
export interface Findings {
  readonly assignments: Assignment[];
  readonly problems: string[];
  readonly warnings: string[];
  /** dtm's `Store.Driver`. */
  dtmStore?: unknown;
}

type SourceLocation = Pick<Assignment, 'rank' | 'name' | 'origin'>;

const DTM_BY_KEY = new Map(DTM_KEYS.map((entry) => [entry.key, entry]));

/** Whether this name, which may be dtm's, sets a text setting. */
export function isTextKey(name: string): boolean {
  const dtmKey = DTM_BY_KEY.get(name);
  const path = dtmKey?.kind === 'sets' ? dtmKey.path : name;
  return SETTINGS.get(path)?.kind === 'text';
}

/** Adds one setting to `findings`. Returns false if its name is unknown. */
export function record(findings: Findings, at: SourceLocation, value: unknown): boolean {
  const dtmKey = DTM_BY_KEY.get(at.name);
  if (SETTINGS.has(at.name)) findings.assignments.push({ ...at, path: at.name, value });
  else if (dtmKey !== undefined) recordDtmKey(findings, at, dtmKey, value);
  else return false;
  return true;
}

function recordDtmKey(
  findings: Findings,
  at: SourceLocation,
  key: DtmKey,
  rawValue: unknown,
): void {
  // A blank key leaves the default.
  if (rawValue === null || rawValue === '') return;
  const subject = `${at.origin}: ${at.name}`;
  if (key.kind === 'ignored') {
    if (at.name === 'Store.Driver') findings.dtmStore ??= rawValue;
    findings.warnings.push(`${subject} has no effect: ${key.because}`);
    return;
  }
  const converted = convertDtmValue(rawValue, key);
  if ('problem' in converted) {
    findings.problems.push(`${subject} ${converted.problem}`);
    return;
  }
  if (converted.warning !== undefined) findings.warnings.push(`${subject} ${converted.warning}`);
  findings.assignments.push({ ...at, path: key.path, value: converted.value });
}

const PATH_BY_ENVIRONMENT = new Map([
  ...[...SETTINGS.keys()].map((path): [string, string] => [environmentName(path), path]),
  ...DTM_KEYS.filter(isInEnvironment).map(({ key }): [string, string] => [
    dtmEnvironmentName(key),
    key,
  ]),
]);

/** Assent's variables are named `ASSENT_<SECTION>__<KEY>`. An empty one counts as unset. */
export function readEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  findings: Findings,
): void {
  for (const [variable, value] of Object.entries(environment)) {
    if (value === undefined || value === '') continue;
    const origin = `environment ${variable}`;
    const name = PATH_BY_ENVIRONMENT.get(variable);
    if (name !== undefined) {
      record(findings, { rank: 'environment', name, origin }, value);
    } else if (/^ASSENT_.*__/.test(variable)) {
      const ours = [...SETTINGS.keys()].map(environmentName);
      findings.problems.push(`${origin}: unknown variable${suggestion(variable, ours)}`);
    }
  }
}

/**
 * Call after all sources were read. It is no error, because a script may pass a variable of its own,
 * such as `ASSENT_CLUSTER_SECRET`, on to the setting.
 */
export function warnOfSingleUnderscores(
  environment: Readonly<Record<string, string | undefined>>,
  { assignments, warnings }: Findings,
): void {
  for (const path of SETTINGS.keys()) {
    const name = environmentName(path);
    const misspelt = name.replace('__', '_');
    if (environment[misspelt] && !assignments.some((one) => one.path === path))
      warnings.push(`environment ${misspelt} has no effect (did you mean "${name}"?)`);
  }
}

/** dtm's `-r`, which deletes its data at each start. */
export const RESET_FLAG = 'r';

/** Flags name settings by their paths: `--raft.electionTimeoutMs 500`. */
export function readFlags(flags: ReadonlyMap<string, string>, findings: Findings): void {
  for (const [name, value] of flags) {
    const origin = `flag --${name}`;
    if (name === RESET_FLAG) {
      findings.warnings.push('flag -r has no effect: only "assent-node data reset" deletes data');
    } else if (!record(findings, { rank: 'flag', name, origin }, value)) {
      const known = [...SETTINGS.keys(), ...DTM_BY_KEY.keys()];
      findings.problems.push(
        `${origin}: unknown flag${fullPathSuggestion(name, SETTINGS.keys()) ?? suggestion(name, known)}`,
      );
    }
  }
}

/** `raft.electionTimeoutMs` → `ASSENT_RAFT__ELECTION_TIMEOUT_MS`. */
export function environmentName(path: string): string {
  const snake = path.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase();
  return `ASSENT_${snake.replace('.', '__')}`;
}
