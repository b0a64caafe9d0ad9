// Schedules (docs/schedules.md).

import { expect } from 'vitest';
import type { Commands, ScheduleState } from '../language.ts';
import type { App } from '../lib/app.ts';
import { RESET } from '../lib/http.ts';
import { type Cases, type Stage, variable, workflow } from '../lib/stage.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** Midnight in a zone without daylight saving, which is 15:00 in UTC. */
const NIGHTLY = { cron: '0 0 * * *', timeZone: 'Asia/Tokyo' };

/** Its runs call `run` with their input and their scheduled time. */
function scheduling(s: Stage, endpoints = [s.node.origin]): Promise<App> {
  const payload = { input: variable('input'), atMs: variable('at') };
  return s.app([workflow([{ do: 'scheduledTime', name: 'at' }, s.call('run', { payload })])], {
    endpoints,
  });
}

const declare = ({ gid }: Stage, app: App, more: Partial<Commands['schedule']>) =>
  app.do('schedule', { id: gid, workflow: 'main', input: 'payouts', overlap: 'skip', ...more });
const operate = ({ gid }: Stage, app: App, action: Commands['operateSchedule']['action']) =>
  app.do('operateSchedule', { id: gid, action });
const stateOf = async (s: Stage, app: App) => (await operate(s, app, 'describe')) as ScheduleState;
const gidAt = ({ gid }: Stage, atMs: number): string =>
  `${gid}@${new Date(atMs).toISOString().replace('.000', '')}`;

export const SCHEDULES: Cases = {
  async 'each occurrence starts once, and its run knows its time'(s) {
    const app = await scheduling(s);
    const times = { everyMs: 1_000, overlap: 'buffer_all' } as const;
    await Promise.all([declare(s, app, times), declare(s, app, times)]);
    await s.services.called('run', 2);
    await operate(s, app, 'delete');
    const [{ atMs }] = s.services.payloads('run') as [{ atMs: number }];
    expect(s.services.payloads('run').slice(0, 2), 'the runs').toEqual([
      { input: 'payouts', atMs },
      { input: 'payouts', atMs: atMs + 1_000 },
    ]);
    expect(s.services.to('run')[0]!.query['gid']).toBe(gidAt(s, atMs));
  },

  async 'a cron expression counts in its time zone, and a declaration ends no pause'(s) {
    const app = await scheduling(s);
    await declare(s, app, NIGHTLY);
    expect((await stateOf(s, app)).nextMs % DAY_MS, 'the time of day').toBe(15 * HOUR_MS);
    await operate(s, app, 'pause');
    await declare(s, app, NIGHTLY);
    expect(await stateOf(s, app)).toMatchObject({ state: 'paused' });
    await operate(s, app, 'resume');
    expect(await stateOf(s, app)).not.toMatchObject({ state: 'paused' });
    await operate(s, app, 'delete');
  },

  async 'a trigger whose response is lost starts one run'(s) {
    let isLost = false;
    const lossy = await s.proxy(async ({ target }, forward) => {
      const response = await forward();
      if (isLost || !target.endsWith('/trigger')) return response;
      isLost = true;
      return RESET;
    });
    const app = await scheduling(s, [lossy]);
    await declare(s, app, { ...NIGHTLY, paused: true });
    const gid = String(await operate(s, app, 'trigger'));
    await s.services.called('run');
    expect(s.services.to('run')[0]!.query['gid'], 'the first run').toBe(gid);
    expect(await s.end(gid)).toBe('succeed');
    expect(await stateOf(s, app)).toMatchObject({ started: 1 });
  },

  async 'a backfill runs a past occurrence once'(s) {
    const app = await scheduling(s);
    await declare(s, app, { ...NIGHTLY, paused: true });
    const fromMs = (Math.floor(Date.now() / DAY_MS) - 3) * DAY_MS;
    const atMs = fromMs + 15 * HOUR_MS;
    const backfill = { id: s.gid, action: 'backfill', fromMs, toMs: fromMs + DAY_MS } as const;
    const gid = gidAt(s, atMs);
    expect(await app.do('operateSchedule', backfill)).toEqual([{ gid, state: 'queued' }]);
    await s.end(gid);
    expect(await app.do('operateSchedule', backfill)).toEqual([{ gid, state: 'ran' }]);
    expect(s.services.payloads('run'), 'the runs').toEqual([{ input: 'payouts', atMs }]);
  },

  async 'it must choose its overlap'(s) {
    const schedule = { id: s.gid, workflow: 'main', input: 1, ...NIGHTLY };
    expect((await (await scheduling(s)).problem('schedule', schedule)).message).toMatch(/overlap/i);
  },

  async 'a bad expression or zone gets an error that names it'(s) {
    const app = await scheduling(s);
    const common = { id: s.gid, workflow: 'main', input: 1, overlap: 'skip', ...NIGHTLY } as const;
    const problems = [
      await app.problem('schedule', { ...common, cron: '61 0 * * *' }),
      await app.problem('schedule', { ...common, timeZone: 'Asia/Tokio' }),
    ];
    expect(problems).toMatchObject([
      { message: expect.stringContaining('61') as string, isOutcomeUnknown: false },
      { message: expect.stringContaining('Asia/Tokio') as string, isOutcomeUnknown: false },
    ]);
  },
};
