// What can be said of the rules and the dashboards without a cluster.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DASHBOARDS } from '../../../deploy/grafana/dashboards.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { ALERT_CASES } from './alert-cases.ts';
import { CONFIG_FILE, expectFired, labelled, promtool, RULES, RULES_FILE } from './rules.ts';

const NAMES = RULES.flatMap(({ alert }) => alert ?? []);
/** Longer than the longest `for`. */
const MINUTES = 125;
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

it.each([
  ['rules', RULES_FILE],
  ['config', CONFIG_FILE],
])('promtool accepts the %s', (what, file) => {
  const { status, output } = promtool(['check', what, '--lint-fatal', file]);
  expect(status, output).toBe(0);
});

it('every alert has a severity, and names its own section of the runbook', () => {
  const page = 'docs/operations/monitoring.md';
  expect(
    read(page)
      .match(/(?<=^### )\w+(?=\n\n[^#])/gm)
      ?.toSorted(),
  ).toEqual(NAMES.toSorted());
  for (const { alert, labels, annotations } of RULES) {
    if (alert === undefined) continue;
    expect(annotations?.runbook).toBe(`${page}#${alert.toLowerCase()}`);
    expect(['warning', 'critical']).toContain(labels?.severity);
  }
});

it('every alert fires for the cluster that has its trouble, and none for those beside it', () => {
  expect(Object.keys(ALERT_CASES).toSorted()).toEqual(NAMES.toSorted());
  const input = Object.entries(ALERT_CASES).flatMap(([name, all]) =>
    Object.entries(all).flatMap(([series, both]) =>
      (typeof both === 'string' ? [both, both] : both).map((values, at) => ({
        series: labelled(series, `${at === 0 ? 'sick' : 'well'}-${name}`, 'a'),
        values: values.endsWith('stale') ? values : `${values}x${MINUTES}`,
      })),
    ),
  );
  input.push({ series: 'up{job="another program"}', values: `0x${MINUTES}` });
  const fired: Record<string, string[]> = { 'assent_cluster!~"sick-.*"': [] };
  for (const name of NAMES) fired[`assent_cluster="sick-${name}",alertname="${name}"`] = [name];
  expectFired(input, { stepSeconds: 60, steps: MINUTES }, fired);
});

it.each(DASHBOARDS)('the file of $uid is what `npm run manifests` writes', (dashboard) => {
  expect(JSON.parse(read(`deploy/grafana/${dashboard.uid}.json`))).toEqual(dashboard);
  for (const { gridPos } of dashboard.panels) expect(gridPos.w % 1).toBe(0);
});
