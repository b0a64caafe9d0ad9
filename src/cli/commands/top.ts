// assent top: a live view of the cluster.

import type { OutputOf } from '../../contract/command.ts';
import type { Cluster } from '../cluster.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import { boundedDuration, flag, orElse } from '../parameters.ts';
import { QUIT } from '../screen.ts';
import { durationText, numberText, pluralize, sentenceOf, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';
import { jobTable } from './jobs.ts';
import { leaderText, toleranceText } from './members.ts';
import { stuckTable } from './stuck.ts';
import { targetTable } from './targets.ts';

type Frame = OutputOf<'top'>;

const ROWS = 5;
const SECONDS = 60;
const BARS = '▁▂▃▄▅▆▇█';

async function frameOf(cluster: Cluster): Promise<Frame> {
  const overview = await cluster.call('GET /v1/overview', {});
  if (overview.stale)
    return { overview, targets: [], jobs: [], problem: 'no quorum has confirmed them' };
  const { targets } = await cluster.call('GET /v1/targets', { limit: ROWS });
  const { jobs } = await cluster.call('GET /v1/jobs', {});
  return {
    overview,
    targets,
    jobs: jobs.filter(({ status }) => status === 'running'),
    problem: null,
  };
}

/** Draws three sparklines on one scale. Only zero gets the lowest bar. */
function rateSparklines({ history, perSecond }: Frame['overview'], { colors }: View): Lines {
  const seconds = history.slice(-SECONDS);
  const most = Math.max(
    1,
    ...seconds.flatMap(({ begun, succeeded, failed }) => [begun, succeeded, failed]),
  );
  const paint = { begun: colors.cyan, succeeded: colors.green, failed: colors.red };
  return (['begun', 'succeeded', 'failed'] as const).map((name) => {
    const bars = seconds.map(
      (second) => BARS[Math.ceil((second[name] / most) * (BARS.length - 1))],
    );
    return `${colors.dim(name.padEnd(10))}${numberText(Math.round(perSecond[name])).padStart(6)}/s  ${paint[name](bars.join(''))}`;
  });
}

function historyText({ retention }: Frame['overview']): string {
  const { oldestMs, minMs, maxMs } = retention;
  const reach = oldestMs === null ? 'empty' : `back to ${timeText(oldestMs)}`;
  const extension = maxMs > minMs ? `, and up to ${durationText(maxMs)} while there is room` : '';
  return `${reach}, kept for ${durationText(minMs)}${extension}`;
}

export const TOP_COMMAND = command({
  name: 'top',
  summary: 'Show a live view of the cluster until you press q or Ctrl-C.',
  details: 'With --json, each refresh is one line.',
  example: '--once',
  options: {
    interval: orElse('1s', boundedDuration('Refresh interval.')),
    once: flag('Print once and exit.'),
  },
  prints: ['top'],
  async *run({ interval, once }, session) {
    let frame = await frameOf(session.cluster);
    if (once) {
      yield frame;
      return;
    }
    const ended = session.enterFullScreen();
    const cluster = session.cluster.withSignal(ended);
    for (;;) {
      yield frame;
      await cluster.pause(interval);
      try {
        frame = await frameOf(cluster);
      } catch (error) {
        if (ended.reason === QUIT) return;
        if (!(error instanceof Failure && error.isTransient)) throw error;
        frame = { ...frame, problem: error.message };
      }
    }
  },
  show({ overview, targets, jobs, problem }, view) {
    const { cluster, unfinished, stuck, nowMs } = overview;
    const { count, prepared, submitted, aborting, oldestAgeMs } = unfinished;
    const statuses = `${numberText(prepared)} prepared, ${numberText(submitted)} submitted, ${numberText(aborting)} aborting`;
    const bound = overview.complete ? '' : 'at least ';
    return [
      problem !== null && view.wrapped(`This data may be stale: ${problem}.`).map(view.colors.red),
      view.facts({
        time: `${timeText(nowMs)}, at node ${overview.nodeId}`,
        cluster: `${view.state(cluster.health)}. ${leaderText(cluster.leaderId)} ${toleranceText(cluster.tolerance)}`,
        problems: cluster.problems.map(sentenceOf).join(' '),
        nodes: cluster.members.map(({ id, state }) => `${id} ${view.state(state)}`).join(', '),
        unfinished:
          oldestAgeMs === null
            ? 0
            : `${bound}${numberText(count)} (${statuses}), the oldest ${durationText(oldestAgeMs)}`,
        stuck: `${bound}${numberText(stuck.count)}`,
        history: historyText(overview),
      }),
      '',
      rateSparklines(overview, view),
      view.section(stuckTable(stuck.groups.slice(0, ROWS), nowMs, view)),
      stuck.groupCount > ROWS && `and ${pluralize(stuck.groupCount - ROWS, 'more group')}`,
      view.section(jobTable(jobs, view)),
      view.section(targetTable(targets, view)),
      '',
    ];
  },
});
