// assent check: the cluster's health check, and the egress check for a URL.

import type { ResponseOf } from '../../contract/index.ts';
import { type NodeResult, problemAt } from '../cluster.ts';
import { command } from '../definition.ts';
import { duration, orElse, text } from '../parameters.ts';
import { type Finding, finding, showFindings } from '../problems.ts';
import { pluralize, timeText } from '../text.ts';

type NodeCertificates = NodeResult<ResponseOf<'GET /v1/certificates'>>;

const DAY_MS = 86_400_000;
const EXPIRY_WARNING_MS = 21 * DAY_MS;
const EXPIRY_PROBLEM_MS = 3 * DAY_MS;

function checkEndpoints(nodes: readonly NodeCertificates[]): Finding {
  const problems = nodes.flatMap(({ endpoint, failure }) =>
    failure ? [`${problemAt(endpoint, failure)}.`] : [],
  );
  return finding(
    'endpoints',
    `${pluralize(nodes.length, 'endpoint is reachable', 'endpoints are reachable')}.`,
    problems,
  );
}

function checkCertificates(nodes: readonly NodeCertificates[], nowMs: number): Finding {
  const uses = nodes.flatMap(
    ({ endpoint, response }) => response?.uses.map((use) => ({ endpoint, ...use })) ?? [],
  );
  // Of a CA bundle only the latest expiry counts, because it may contain old, unused CAs.
  const earliestExpiryMs = Math.min(
    ...uses.flatMap(({ certificates, authorities }) => [
      ...certificates.map(({ notAfterMs }) => notAfterMs),
      ...(authorities.length === 0
        ? []
        : [Math.max(...authorities.map(({ notAfterMs }) => notAfterMs))]),
    ]),
  );
  const expiry = Number.isFinite(earliestExpiryMs)
    ? `The earliest expiry is ${timeText(earliestExpiryMs)}.`
    : 'None is in use.';
  const ifExpiresWithin = (ms: number) => (earliestExpiryMs - nowMs < ms ? [expiry] : []);
  const problems = uses.flatMap(({ endpoint, problem }) =>
    problem === null ? [] : [`${endpoint}: ${problem}.`],
  );
  return finding(
    'certificates',
    expiry,
    [...problems, ...ifExpiresWithin(EXPIRY_PROBLEM_MS)],
    ifExpiresWithin(EXPIRY_WARNING_MS),
  );
}

function checkPeerPorts(nodes: readonly NodeCertificates[]): readonly Finding[] {
  const warnings = new Set(nodes.flatMap(({ response }) => response?.warnings ?? []));
  if (warnings.size === 0) return [];
  return [
    finding(
      'peers',
      '',
      [],
      [...warnings].map((warning) => `Unprotected: ${warning}.`),
    ),
  ];
}

const check = command({
  name: 'check',
  summary: 'Check the health of the cluster. Exits with code 5 on a problem.',
  details:
    'Checks endpoints, members, transactions, workflows, targets, queues, concurrency keys, schedules, the archive, scheduled backups, webhooks, certificates and peer ports. Warnings do not change the exit code.',
  options: {
    patience: orElse(
      '5m',
      duration('Report a transaction that has been stuck for less time as a warning.'),
    ),
  },
  prints: ['check'],
  async run({ patience: patienceMs }, { cluster, terminal }) {
    const list = await cluster.call('GET /v1/problems', { patienceMs, limit: 1 });
    const areas = list.areas.map(({ area, state, message }) => ({ name: area, state, message }));
    const nodes = await cluster.each((node) => node.call('GET /v1/certificates', {}));
    const checks = [
      checkEndpoints(nodes),
      ...areas,
      checkCertificates(nodes, terminal.nowMs()),
      ...checkPeerPorts(nodes),
    ];
    return { healthy: checks.every(({ state }) => state !== 'problem'), checks };
  },
  show: ({ checks }, view) => [
    showFindings(checks, view),
    checks.every(({ state }) => state === 'ok') && ['', 'The cluster is healthy.'],
  ],
  exit: ({ healthy }) => (healthy ? 'ok' : 'unhealthy'),
});

const egress = command({
  name: 'check egress',
  summary: 'Check a URL against the egress policy. Exits with code 5 if it is denied.',
  details: 'The node resolves the host, but does not call the URL.',
  example: 'http://bank:8081/debit',
  args: { url: text('url', 'An HTTP URL, or host:port/package.Service/Method.') },
  prints: ['GET /v1/egress'],
  run: (input, { cluster }) => cluster.call('GET /v1/egress', input),
  show: ({ allowed, reason, steps }, view) => [
    view.table(steps, {
      check: (step) => step.check,
      of: ({ subject }) => subject,
      result: ({ result }) => view.state(result),
      why: ({ message }) => message,
    }),
    '',
    view.wrapped(
      allowed
        ? `The call is ${view.state('allowed')}.`
        : `The call is ${view.state('denied')}: ${reason ?? ''}`,
    ),
  ],
  exit: ({ allowed }) => (allowed ? 'ok' : 'unhealthy'),
});

export const CHECK_COMMANDS = [check, egress];
