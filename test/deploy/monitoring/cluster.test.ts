// The rules and the dashboards against three real processes and a real Prometheus. Each test goes on where the one before has ended.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { DASHBOARDS } from '../../../deploy/grafana/dashboards.ts';
import { ERROR, Participant } from '../../cluster/integration/lib/participant.ts';
import { freePort } from '../../support/free-ports.ts';
import { LocalCluster, type LocalNode, until } from '../../support/local-cluster.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { v1At } from '../../support/v1.ts';
import { type Labels, type Prometheus, startPrometheus } from './prometheus.ts';
import { replayed, type Scene, STEP_SECONDS } from './replay.ts';
import { expectFired, namesIn, promtool, RULE_METRICS, RULES } from './rules.ts';

const LONG_WAIT = { timeout: 150_000, interval: 200 };
const PACE_MS = 50;
const PANELS = DASHBOARDS.flatMap(({ panels }) => panels.flatMap(({ targets }) => targets));
const MANUAL = readFileSync(join(ROOT, 'docs/operations/monitoring.md'), 'utf8');
const [PROBLEMS_TABLE = ''] = /^\| Area \| Problems .*?\n\n/ms.exec(MANUAL) ?? [];
/** A kind of problem has a series only while it lasts, so the manual says which exist. */
const PROBLEM_SERIES = [...PROBLEMS_TABLE.matchAll(/`(\w+_\w+)`/g)].map(([, kind = '']) => ({
  __name__: 'assent_problems',
  kind,
}));

let cluster: LocalCluster;
let participant: Participant;
let prometheus: Prometheus;
let sagaCount = 0;

const monitored = (node: LocalNode): string =>
  `127.0.0.1:${node.settings['listen.monitoringPort']}`;

beforeAll(async () => {
  participant = await Participant.start();
  cluster = await LocalCluster.create({ nodes: 3 });
  for (const { settings } of cluster.nodes) {
    // Whatever has metrics only when it is switched on must be switched on here.
    Object.assign(settings, {
      'listen.monitoringPort': String(await freePort()),
      'backup.destination': cluster.directory,
      'tls.apis': 'grpc',
      'tls.certificatesFile': join(ROOT, 'test/support/fixtures/tls/server.pem'),
      'tls.privateKeyFile': join(ROOT, 'test/support/fixtures/tls/server-key.pem'),
    });
  }
  prometheus = await startPrometheus(cluster.directory, cluster.nodes.map(monitored));
  await cluster.startAll();
  await v1At(cluster.node(1).url)('POST /v1/webhooks', {
    name: 'ledger',
    url: participant.url('events'),
    statuses: ['succeed'],
  });
});

afterAll(async () => {
  await prometheus.stop();
  await cluster.destroy();
  await participant.stop();
});

async function scrape(node: LocalNode): Promise<string> {
  return node.child === undefined ? '' : (await fetch(`http://${monitored(node)}/metrics`)).text();
}

/** The first moment at which the metrics of all nodes together are as wanted. */
async function scene(seconds: number, isWanted: (text: string) => boolean): Promise<Scene> {
  let texts: string[] = [];
  const look = async () => {
    texts = await Promise.all(cluster.nodes.map(scrape));
    return isWanted(texts.join(''));
  };
  await expect.poll(look, LONG_WAIT).toBe(true);
  return { texts, seconds };
}

const tolerates = (count: number) => (text: string) =>
  text.includes(`assent_raft_failure_tolerance ${count}\n`) &&
  !text.includes('assent_raft_has_leader 0\n');

const isAtRest = (text: string): boolean =>
  tolerates(1)(text) &&
  text.match(/^assent_transactions_overdue 0$/gm)?.length === 3 &&
  !/^assent_transactions_(unfinished|stuck)\S* [^0]/m.test(text);

async function submit({ url }: LocalNode, action: string): Promise<true | undefined> {
  sagaCount += 1;
  const saga = {
    gid: `g${sagaCount}`,
    trans_type: 'saga',
    steps: [{ action, compensate: '' }],
    payloads: ['{}'],
    retry_interval: 1,
  };
  const response = await fetch(`${url}/api/dtmsvr/submit`, {
    method: 'POST',
    body: JSON.stringify(saga),
  });
  return (await response.text()).includes('SUCCESS') || undefined;
}

/** Every node has a client that keeps sending to it, also while it stops and starts. */
async function underLoad(work: () => Promise<void>): Promise<void> {
  const done = new AbortController();
  const action = participant.on('works', {});
  const clients = cluster.nodes.map(async (node) => {
    while (!done.signal.aborted) {
      await submit(node, action).catch(() => undefined);
      await pause(PACE_MS);
    }
  });
  try {
    await participant.called('works', 10, LONG_WAIT.timeout);
    await work();
  } finally {
    done.abort();
    await Promise.all(clients);
  }
}

/** The alerts are silent before `harm`, and fire after it. */
async function drill(names: readonly string[], harm: () => unknown): Promise<void> {
  const firing = async () => {
    const alerts = await prometheus.query(
      'ALERTS{alertstate="firing",assent_cluster="production"}',
    );
    return names.filter((name) => alerts.some((labels) => labels['alertname'] === name));
  };
  await expect.poll(firing, LONG_WAIT).toEqual([]);
  await harm();
  await expect.poll(firing, LONG_WAIT).toEqual(names);
}

/** What a query, or the text that is shown with its result, names although no series has it. */
function unknownIn(query: string, text: string, all: readonly Labels[]): readonly string[] {
  const { selectors, labels } = namesIn(query);
  const unknown: string[] = [];
  const known = new Set<string>();
  for (const { metric, values } of selectors) {
    const series = all.filter((one) => one['__name__'] === metric);
    if (series.length === 0) unknown.push(metric);
    for (const label of series.flatMap(Object.keys)) known.add(label);
    for (const { label, value } of values) {
      const isAny = value === '' || value.startsWith('$');
      if (!series.some((one) => (isAny ? label in one : one[label] === value)))
        unknown.push(`${metric}{${label}="${value}"}`);
    }
  }
  const shown = text.match(/(?<=\{\{|\$labels\.)\w+/g) ?? [];
  return [...unknown, ...[...labels, ...shown].filter((label) => !known.has(label))];
}

it('every counter of a rule is there before anything has happened', async () => {
  const text = await scrape(cluster.node(1));
  const counters = [...RULE_METRICS].filter((name) => name.endsWith('_total'));
  expect(counters.filter((name) => !text.includes(`\n${name}`))).toEqual([]);
});

it('no alert fires during a rolling restart under load or after it, unless a node stays away', async () => {
  const scenes = [await scene(600, isAtRest)];
  await underLoad(async () => {
    const left = new Set(cluster.nodes);
    while (left.size > 0) {
      // The leader goes first whenever it can, which makes the most elections.
      const leader = await cluster.leader();
      const node = left.has(leader) ? leader : [...left][0]!;
      left.delete(node);
      await cluster.stop(node.id);
      scenes.push(await scene(120, tolerates(0)));
      await cluster.start(node.id);
      scenes.push(await scene(30, () => true));
      await cluster.whole();
      scenes.push(await scene(30, tolerates(1)));
    }
  });
  scenes.push(await scene(1_800, isAtRest));
  const stalled = scenes.with(1, { ...scenes[1]!, seconds: 1_200 });
  const steps = scenes.reduce((sum, { seconds }) => sum + seconds, 0) / STEP_SECONDS;
  expectFired(
    [...replayed(scenes, 'rolling'), ...replayed(stalled, 'stalled')],
    { stepSeconds: STEP_SECONDS, steps },
    {
      'assent_cluster!="stalled"': [],
      'assent_cluster="stalled"': ['AssentNodeDown', 'AssentNoFailureTolerance'],
    },
  );
});

it('a target that keeps failing raises alerts', async () => {
  const broken = await Participant.start();
  const action = broken.on('fails', ERROR);
  await drill(['AssentTargetFailing', 'AssentTransactionsStuck'], () =>
    until('a saga is accepted', LONG_WAIT.timeout, () => submit(cluster.node(1), action)),
  ).finally(() => broken.stop());
});

it('calls that wait for a limit raise an alert, unless it is a pause, an outage or its backlog', async () => {
  const node = cluster.node(1);
  const v1 = v1At(node.url);
  const closed = async () => `http://127.0.0.1:${await freePort()}`;
  const [paused, released] = [await closed(), await closed()];
  const [limited, down] = [await closed(), await closed()];
  const send = async (target: string, count = 3): Promise<void> => {
    for (let sent = 0; sent < count; sent += 1)
      await until('a saga is accepted', LONG_WAIT.timeout, () => submit(node, `${target}/pay`));
  };
  const limitsOf = async (series: string) =>
    new Set((await prometheus.query(series)).map((labels) => labels['limit']));
  for (const target of [paused, released]) {
    await v1('POST /v1/targets/{target}/pause', { target, force: true });
    await send(target);
  }
  await v1('POST /v1/targets/{target}/limits', { target: released, releasePerSecond: 0.01 });
  await v1('POST /v1/targets/{target}/resume', { target: released });
  await send(down, 20);
  await expect
    .poll(() => limitsOf('assent_target_longest_wait_seconds > 10'), LONG_WAIT)
    .toEqual(new Set(['pause', 'release', 'circuit']));
  await drill(['AssentCallsWaitLong'], async () => {
    const limit = { target: limited, callsPerSecond: 0.01, force: true };
    await v1('POST /v1/targets/{target}/limits', limit);
    await send(limited);
  });
  expect(await limitsOf('ALERTS{alertname="AssentCallsWaitLong"}')).toEqual(new Set(['rate']));
});

it('promtool objects only to three names that prom-client has chosen', async () => {
  const { output } = promtool(['check', 'metrics'], await scrape(await cluster.leader()));
  expect(output.match(/^\S+/gm), output).toEqual(
    ['handles', 'requests', 'resources'].map((what) => `nodejs_active_${what}_total`),
  );
});

it('every metric, label and value that a rule or a dashboard names exists', async () => {
  const series = () => prometheus.query('last_over_time({assent_cluster="production"}[1h])');
  const variables = DASHBOARDS.flatMap(({ templating }) => templating.list).filter(
    ({ type }) => type === 'query',
  );
  const unknown = (all: readonly Labels[]) => [
    ...RULES.flatMap(({ expr, annotations }) =>
      unknownIn(expr, annotations?.summary ?? '', [...all, ...PROBLEM_SERIES]),
    ),
    ...PANELS.flatMap(({ expr, legendFormat }) => unknownIn(expr, legendFormat, all)),
    ...variables.flatMap(({ query }) =>
      unknownIn(query.replace(/, (\w+)\)$/, ') by ($1)'), '', all),
    ),
  ];
  await expect.poll(() => series().then(unknown), LONG_WAIT).toEqual([]);
  const all = await series();
  expect(unknownIn('sum by (a) (rate(b[1m])) or up{job=~"assent|c"}', '{{d}}', all)).toEqual([
    'b',
    'up{job="c"}',
    'a',
    'd',
  ]);
});

it('every query of a panel has a result, with the labels of its legend', async () => {
  for (const { expr, legendFormat } of PANELS) {
    const query = expr
      .replaceAll('$cluster', 'production')
      .replaceAll('$instance', '.+')
      .replaceAll('$__rate_interval', '10m');
    const labels = async () => (await prometheus.query(query)).map(Object.keys)[0] ?? 'no result';
    const shown = legendFormat.match(/(?<=\{\{)\w+/g) ?? [];
    await expect
      .poll(labels, { ...LONG_WAIT, message: query })
      .toSatisfy(
        (found: unknown) => Array.isArray(found) && shown.every((one) => found.includes(one)),
      );
  }
});

it('a lost node raises alerts', () =>
  drill(['AssentNodeDown', 'AssentNoFailureTolerance'], () => cluster.signal(1, 'SIGKILL')));

it('a lost quorum raises alerts', () =>
  drill(['AssentNoLeader', 'AssentQuorumLost'], () => cluster.signal(2, 'SIGKILL')));
