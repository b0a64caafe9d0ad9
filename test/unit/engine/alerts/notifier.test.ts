// A node can lose and regain the leadership while a webhook takes its time.

import { expect, it } from 'vitest';
import type { AlertOutcome } from '../../../../src/engine/alerts/index.ts';
import { Notifier } from '../../../../src/engine/alerts/notifier.ts';
import { ALERT } from '../../../support/alert.ts';
import { ManualClock } from '../../../support/scheduler-clock.ts';

const CONFIG = {
  retryLimit: 3,
  intervalMsMax: 60_000,
  updateIntervalMs: 60_000,
  quietMs: 60_000,
  inflightMax: 1,
  attemptsMax: 1,
  retryDelayMs: 1_000,
};

it('a late answer to a forgotten message does not count for the next one of that alert', () => {
  const answers: ((outcome: AlertOutcome) => void)[] = [];
  const ended: number[] = [];
  const notifier = new Notifier(
    {
      clock: new ManualClock(0),
      sender: { send: (_alert, done) => void answers.push(done) },
      ended: ({ message }) => void ended.push(message.sequence),
    },
    CONFIG,
  );
  notifier.deliver(ALERT);
  notifier.forget(ALERT.id);
  notifier.deliver({ ...ALERT, message: { ...ALERT.message, sequence: 2 } });
  answers[0]!({ delivered: true });
  expect(ended).toEqual([]);
  answers[1]!({ delivered: true });
  expect(ended).toEqual([2]);
});
