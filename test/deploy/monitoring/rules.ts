// The alert rules as data, what a query names, and promtool.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { ROOT } from '../../support/pattern-pages.ts';
import { tool } from '../tools.ts';

interface Rule {
  readonly alert?: string;
  readonly expr: string;
  readonly labels?: { readonly severity: string };
  readonly annotations?: { readonly summary: string; readonly runbook: string };
}

export const RULES_FILE = join(ROOT, 'deploy/prometheus/assent.rules.yml');
export const CONFIG_FILE = join(ROOT, 'deploy/prometheus/prometheus.yml');
export const RULES = (
  parse(readFileSync(RULES_FILE, 'utf8')) as { groups: { rules: Rule[] }[] }
).groups.flatMap(({ rules }) => rules);

const LABEL_LIST = /\b(?:by|without|on|ignoring|group_left|group_right) \(([^)]*)\)/g;
const OPERATORS = ['and', 'or', 'unless', 'bool', 'offset'];

/** Writes `a_(b|c)` as `a_b|a_c`. */
function withoutGroups(text: string): string {
  const expanded = text.replace(
    /(\w*)\((\w+(?:\|\w+)+)\)((?:\w|\([\w|]+\))*)/,
    (_, before, words, after) =>
      String(words)
        .split('|')
        .map((word) => `${before}${word}${after}`)
        .join('|'),
  );
  return expanded === text ? text : withoutGroups(expanded);
}

/** Every word that is neither a function nor an operator is taken for a metric, so that no misspelled one is missed. */
export function namesIn(query: string) {
  const bare = withoutGroups(query)
    .replace(LABEL_LIST, '')
    .replace(/\[.*?\]|\w+\s*\(/g, ' ');
  const selectors = [...bare.matchAll(/\b([a-zA-Z_][\w:]*)(?:\{([^}]*)\})?/g)]
    .map(([, metric = '', matchers = '']) => ({
      metric,
      values: [...matchers.matchAll(/(\w+)\s*[=!~]+\s*"(.*?)"/g)].flatMap(
        ([, label = '', values = '']) => values.split('|').map((value) => ({ label, value })),
      ),
    }))
    .filter(({ metric }) => !OPERATORS.includes(metric));
  const labels = [...query.matchAll(LABEL_LIST)].flatMap(([, list]) => list?.match(/\w+/g) ?? []);
  return { selectors, labels };
}

export const RULE_METRICS = new Set(
  RULES.flatMap(({ expr }) => namesIn(expr).selectors.map(({ metric }) => metric)),
);

export function promtool(words: readonly string[], input = '') {
  const { status, stdout, stderr } = spawnSync(tool('promtool'), words, {
    input,
    encoding: 'utf8',
  });
  return { status, output: stdout + stderr };
}

export function labelled(series: string, cluster: string, instance: string): string {
  const [metric, labels = ''] = series.split(/[{}]/);
  const node = labels.includes('instance=') ? '' : `instance="${instance}",`;
  return `${metric}{assent_cluster="${cluster}",${node}${labels}}`;
}

/** `fired`: for some label matchers, the names of all alerts with such labels that fire at any time. */
export function expectFired(
  input: readonly { readonly series: string; readonly values: string }[],
  { stepSeconds, steps }: { readonly stepSeconds: number; readonly steps: number },
  fired: Readonly<Record<string, readonly string[]>>,
): void {
  const [interval, end] = [`${stepSeconds}s`, `${stepSeconds * steps}s`];
  const checks = Object.entries(fired).map(([matchers, names]) => ({
    expr: `max by (alertname) (max_over_time(ALERTS{alertstate="firing",${matchers}}[${end}]))`,
    eval_time: end,
    exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  }));
  const tests = [{ interval, input_series: input, promql_expr_test: checks }];
  const folder = mkdtempSync(join(tmpdir(), 'assent-rules-'));
  try {
    const file = join(folder, 'test.yml');
    writeFileSync(
      file,
      JSON.stringify({ rule_files: [RULES_FILE], evaluation_interval: interval, tests }),
    );
    const { status, output } = promtool(['test', 'rules', file]);
    expect(status, output).toBe(0);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
