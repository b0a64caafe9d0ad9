// Mistakes with progress, signal-with-start, schedules and concurrency keys. bugs.ts includes them.

import type { Edit } from './lib/sdks.ts';

const WORKFLOWS = 'src/client/typed-workflows';
const GO = 'sdk/go/durable';

export const COORDINATION_BUGS: readonly (Edit & {
  what: string;
  caughtBy: string;
  symptom: RegExp;
})[] = [
  {
    what: 'a replay publishes a value from before a recorded step',
    file: `${WORKFLOWS}/replay/progress.ts`,
    from: 'if (!this.#isReplaying())',
    to: '',
    caughtBy: 'progress: a deploy that removes a call does not move it back',
    symptom: /the progress after the replay: expected 'paying'/,
  },
  {
    what: 'the progress waits for the end of the function',
    file: `${GO}/progress.go`,
    from: 'p.unsent != p.sent &&',
    to: 'p.unsent != p.sent && e.ending != nil &&',
    caughtBy: 'progress: it is published before the step that follows it begins',
    symptom: /the progress during the step/,
  },
  {
    what: 'the signal of a start gets no id, so a retry sends it twice',
    file: `${WORKFLOWS}/start.ts`,
    from: 'options, newRunId, async (signal)',
    to: 'options, () => undefined, async (signal)',
    caughtBy: 'signal-with-start: a lost response does not send the signal twice',
    symptom: /the cart/,
  },
  {
    what: 'a late signal-with-start counts as a repeated start',
    file: `${GO}/wire.go`,
    from: 'if errors.Is(err, assent.ErrGIDTaken) {',
    to: 'if errors.Is(err, assent.ErrRefused) { return nil }; if errors.Is(err, assent.ErrGIDTaken) {',
    caughtBy:
      'signal-with-start: the first starts the workflow, the second only signals, and a late one is refused',
    symptom: /the response to signalWithStart/,
  },
  {
    what: "a run takes its worker's clock for its scheduled time",
    file: `${WORKFLOWS}/replay/flow.ts`,
    from: 'new Date(host.scheduledMs)',
    to: 'new Date()',
    caughtBy: 'schedules: a backfill runs a past occurrence once',
    symptom: /the runs/,
  },
  {
    what: "a schedule's time zone is not sent",
    file: 'sdk/go/schedule.go',
    from: 's.Cron, s.TimeZone,',
    to: 's.Cron, "",',
    caughtBy:
      'schedules: a cron expression counts in its time zone, and a declaration ends no pause',
    symptom: /the time of day/,
  },
  {
    what: "a workflow's concurrency key is not sent",
    file: `${WORKFLOWS}/start-request.ts`,
    from: '...concurrencyOptionsOf(options),',
    to: '',
    caughtBy: 'concurrency keys: a saga and a workflow can be refused instead',
    symptom: /the response to start/,
  },
  {
    what: 'a workflow waits for its key although it asked to be refused',
    file: `${GO}/wire.go`,
    from: 's.concurrencyKey, s.refuseIfHeld)',
    to: 's.concurrencyKey, false)',
    caughtBy: 'concurrency keys: a saga and a workflow can be refused instead',
    symptom: /the response to start/,
  },
];
