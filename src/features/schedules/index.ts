// Schedules: a saga, message or typed workflow that starts once for each occurrence of a cron
// expression or an interval (docs/schedules.md).

import type { TransactionDefaults } from '../../engine/transaction/index.ts';
import type { Feature, FeatureDeps, StateGauge } from '../../server/admin/feature.ts';
import { transactionDefaults } from '../../server/dtm/input-defaults.ts';
import { SCHEDULES_MACHINE } from './engine.ts';
import { scheduleProblems } from './problems.ts';
import { revocationWarnings } from './revocation.ts';
import { scheduleHandlers } from './routes.ts';
import { pausedCountOf, totalsOf } from './schedule.ts';
import { ScheduleTask } from './task.ts';

const GAUGES: readonly StateGauge[] = [
  {
    name: 'assent_schedules',
    help: 'Schedules: all, paused, blocked (a run cannot be created), and stalled (behind a run that is over an hour old).',
    labelName: 'state',
    read(state) {
      const { count, blockedCount, stalledCount } = totalsOf(state);
      const paused = pausedCountOf(state);
      return { all: count, paused, blocked: blockedCount, stalled: stalledCount };
    },
  },
  {
    name: 'assent_schedule_occurrences',
    help: 'Occurrences of all schedules so far: started, skipped, paused, missed or in_doubt. Those that started and then failed also count as failed.',
    labelName: 'outcome',
    read: (state) => totalsOf(state).counts,
  },
];

export function schedules({ settings }: Pick<FeatureDeps, 'settings'>): Feature {
  const defaults = (): TransactionDefaults => {
    const { current } = settings;
    const usual = transactionDefaults(current);
    return current.transactions.commitEachResult ? { ...usual, commitEachResult: true } : usual;
  };
  return {
    ...SCHEDULES_MACHINE,
    leaderTasks: [{ start: (leader) => new ScheduleTask(leader, defaults) }],
    routes: scheduleHandlers,
    gauges: GAUGES,
    problems: [scheduleProblems()],
    revocationWarnings,
  };
}
