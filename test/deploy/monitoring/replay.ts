// Makes series for promtool out of what real nodes have shown. A scene lasts as long as it would in production, however long
// it took here. So a test of a few seconds reaches the `for` of the rules.

import { labelled, RULE_METRICS } from './rules.ts';

export interface Scene {
  /** The metrics of each node. They are empty while it is down. */
  readonly texts: readonly string[];
  readonly seconds: number;
}

export const STEP_SECONDS = 30;

/** These describe the machine of the test, and not what the nodes do. */
const OF_THE_MACHINE =
  /_duration_seconds|late_timers|event_loop_utilization|write_pending|disk_free|clock_offset|time_adrift/;

function samplesOf(text: string, cluster: string, instance: string): [string, string][] {
  return [...`up ${text === '' ? 0 : 1}\n${text}`.matchAll(/^((\w+).*) (\S+)$/gm)]
    .filter(([, , metric = '']) => RULE_METRICS.has(metric) && !OF_THE_MACHINE.test(metric))
    .map(([, series = '', , value = '']) => [labelled(series, cluster, instance), value]);
}

export function replayed(scenes: readonly Scene[], cluster: string) {
  const steps = scenes.flatMap(({ texts, seconds }) => {
    const samples = new Map(texts.flatMap((text, at) => samplesOf(text, cluster, `node-${at}`)));
    return Array.from({ length: seconds / STEP_SECONDS }, () => samples);
  });
  return [...new Set(steps.flatMap((samples) => [...samples.keys()]))].map((series) => ({
    series,
    values: steps.map((samples) => samples.get(series) ?? 'stale').join(' '),
  }));
}
