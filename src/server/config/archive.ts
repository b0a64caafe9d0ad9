// Validates the destinations of the archive and of backups, and the backup schedule. Maps the AWS
// environment variables to the S3 settings.

import { createRequire } from 'node:module';
import { isIP } from 'node:net';
import { isAbsolute } from 'node:path';
import type * as Croner from 'croner';
import { itemsOf } from '../../base/parse.ts';
import type { Config } from './schema.ts';
import type { Findings } from './sources.ts';
import { ms, parseSetting, YEAR_MS } from './values.ts';

/** Returns the first scheduled time after `timeMs`. */
export type Schedule = (timeMs: number) => number;

const INTERVAL = ms(0, 1_000, YEAR_MS, '');
/** Allows only characters that need no escaping in a URL or in XML. */
const S3_DESTINATION = /^s3:\/\/[a-z\d][a-z\d.-]{1,61}[a-z\d](\/\w[\w.=-]*)*\/?$/;
const DESTINATION_LENGTH_MAX = 512;
const RECIPIENT = /^age1[a-z\d]{58}$/;
const RECIPIENTS_MAX = 16;

/** Parses an interval or a cron expression. Undefined if it is neither, or never fires. */
export function readSchedule(text: string): Schedule | undefined {
  const interval = parseSetting(text, INTERVAL);
  // An interval needs a unit, because whoever writes a bare 3600 does not mean milliseconds.
  if (interval.ok && /[a-z]/.test(text)) {
    const everyMs = Number(interval.value);
    return (timeMs) => (Math.floor(timeMs / everyMs) + 1) * everyMs;
  }
  // The library would take a text with a colon for a single date.
  if (text.includes(':')) return undefined;
  const { Cron } = createRequire(import.meta.url)('croner') as typeof Croner;
  try {
    const cron = new Cron(text, { utcOffset: 0, mode: '5-part' });
    if (cron.nextRun() === null) return undefined;
    return (timeMs) => cron.nextRun(new Date(timeMs))?.getTime() ?? timeMs + YEAR_MS;
  } catch {
    return undefined;
  }
}

/** Checked only if a destination needs them: platforms set AWS variables for every process. */
export function s3Problems(s3: Config['s3']): readonly string[] {
  const { endpoint, region, accessKeyId, secretAccessKey, sessionToken } = s3;
  const problems: string[] = [];
  if (endpoint !== '' && !(/^https?:\/\/[^@?#]+$/.test(endpoint) && URL.canParse(endpoint))) {
    problems.push('s3.endpoint must be an http or https URL without a user, a password or a query');
  } else if (endpoint !== '' && s3.addressingStyle === 'virtual') {
    const { hostname } = new URL(endpoint);
    if (isIP(hostname) !== 0 || hostname.startsWith('['))
      problems.push('s3.addressingStyle virtual needs a host name in s3.endpoint, not an address');
  }
  if (!/^[\w-]+$/.test(region)) {
    problems.push(`s3.region must be a name such as eu-west-1, not "${region.slice(0, 80)}"`);
  }
  if (s3.credentials !== 'static') return problems;
  if (accessKeyId === '' || secretAccessKey === '') {
    problems.push(
      'a destination in S3 needs s3.accessKeyId and s3.secretAccessKey, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a role in s3.credentials',
    );
  }
  if (/[^!-~]/.test(accessKeyId + sessionToken)) {
    problems.push('s3.accessKeyId and s3.sessionToken must be ASCII without blanks or line breaks');
  }
  return problems;
}

export function archiveProblems({ archive, backup, s3 }: Config): readonly string[] {
  const problems = Object.entries({ archive, backup }).flatMap(([use, { destination }]) => {
    if (destination.length <= DESTINATION_LENGTH_MAX) {
      if (destination === '' || isAbsolute(destination)) return [];
      if (S3_DESTINATION.test(destination)) return s3Problems(s3);
    }
    const shown = destination
      .replace(/\/\/.*@/s, '//…@')
      .replace(/\?.*/s, '?…')
      .slice(0, 80);
    return `${use}.destination must be an absolute path, or s3://bucket/prefix with only letters, digits and _.=-/ in the prefix, of at most ${DESTINATION_LENGTH_MAX} characters, not "${shown}"`;
  });
  if (readSchedule(backup.schedule) === undefined) {
    problems.push(
      `backup.schedule must be an interval from 1s to 365d, or a cron expression of five fields such as "30 2 * * *", not "${backup.schedule.slice(0, 80)}"`,
    );
  }
  const recipients = itemsOf(backup.recipients);
  // A list of only commas would silently turn encryption off.
  const isBlank = recipients.length === 0 && backup.recipients !== '';
  if (
    isBlank ||
    recipients.length > RECIPIENTS_MAX ||
    !recipients.every((one) => RECIPIENT.test(one))
  ) {
    problems.push(
      `backup.recipients must be up to ${RECIPIENTS_MAX} X25519 public keys of age (age1…), separated by commas; it is not shown here, because it may have a secret key`,
    );
  }
  return [...new Set(problems)];
}

/** Rejects the settings that are valid only for the whole cluster in a node's own settings. */
export function nodeLocalArchiveProblems({ archive, backup }: Config): readonly string[] {
  const advice = 'set it for the cluster with "assent config set"';
  return [
    archive.destination !== '' &&
      `archive.destination cannot be set for one node, because a leader without it would delete what is not archived; ${advice}`,
    backup.recipients !== '' &&
      `backup.recipients cannot be set for one node, because a leader without it would write plaintext; ${advice}`,
  ].filter((problem) => problem !== false);
}

const ENDPOINT_VARIABLES = {
  's3.endpoint': ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL'],
  's3.region': ['AWS_REGION', 'AWS_DEFAULT_REGION'],
};
const KEY_VARIABLES = {
  's3.accessKeyId': ['AWS_ACCESS_KEY_ID'],
  's3.secretAccessKey': ['AWS_SECRET_ACCESS_KEY'],
  's3.sessionToken': ['AWS_SESSION_TOKEN'],
};

/**
 * Call after all other sources, which take precedence. Credentials from the settings and from the
 * environment are never mixed.
 */
export function readAwsEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  { assignments }: Findings,
): void {
  const isSet = (path: string) => assignments.some((one) => one.path === path);
  const variables = Object.keys(KEY_VARIABLES).some(isSet)
    ? ENDPOINT_VARIABLES
    : { ...ENDPOINT_VARIABLES, ...KEY_VARIABLES };
  for (const [path, names] of Object.entries(variables)) {
    for (const name of names) {
      const value = environment[name]?.trim() ?? '';
      if (value === '' || isSet(path)) continue;
      assignments.push({ path, name, value, origin: `environment ${name}`, rank: 'environment' });
    }
  }
}
