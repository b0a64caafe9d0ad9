import { describe, expect, it } from 'vitest';
import { LogLevels } from '../../../../src/server/logging/log-levels.ts';
import { RecentLines } from '../../../../src/server/logging/recent-lines.ts';

describe('exceptions from the log level', () => {
  it('each end at their own time, and give way to the setting as it is then', () => {
    let nowMs = 0;
    const levels = new LogLevels('info', () => nowMs);
    levels.setOverride({ modules: [{ module: 'raft', level: 'debug' }], forMs: 10 });
    levels.setOverride({ modules: [{ module: 'all', level: 'error' }], gid: 'g', forMs: 20 });
    levels.configured = 'warn';
    const allowed = () => [
      levels.allows('raft', 'debug'),
      levels.allows('txn', 'debug', 'g'),
      levels.allows('txn', 'warn', 'other'),
      levels.allows('api', 'info'),
    ];
    expect(allowed()).toEqual([true, true, false, false]);
    nowMs = 10;
    expect(allowed()).toEqual([false, true, false, false]);
    expect(levels.describe().gids).toEqual([{ gid: 'g', leftMs: 10 }]);
    nowMs = 20;
    expect(allowed()).toEqual([false, false, true, false]);
    expect(levels.describe()).toEqual({ level: 'warn', modules: [], gids: [] });
  });

  it('follow the 64 gids that were named last', () => {
    const levels = new LogLevels('info', () => 0);
    for (const gid of [...Array(64).keys(), 0, 64])
      levels.setOverride({ modules: [], gid: String(gid), forMs: 1 });
    expect(['0', '1', '2', '64'].map((gid) => levels.isTraced(gid))).toEqual([
      true,
      false,
      true,
      true,
    ]);
  });
});

describe('the recent lines', () => {
  it('keep a warning through a flood of debug lines', () => {
    const recent = new RecentLines();
    recent.add({ level: 'warn', module: 'raft', gid: undefined, text: 'warning' });
    for (let at = 0; at < 2_500; at += 1)
      recent.add({ level: 'debug', module: 'txn', gid: `g${at % 2}`, text: String(at) });
    expect(recent.last().slice(0, 2)).toEqual(['warning', '500']);
    expect(recent.last({ gid: 'g0', limit: 2 })).toEqual(['2496', '2498']);
    expect(recent.last({ level: 'info' })).toEqual(['warning']);
    expect(recent.last({ module: 'raft' })).toEqual(['warning']);
    expect(recent.counts).toEqual({ debug: 2_500, info: 0, warn: 1, error: 0 });
  });

  it('are fewer if they are long', () => {
    const recent = new RecentLines();
    const text = 'x'.repeat(10_000);
    for (let at = 0; at < 200; at += 1)
      recent.add({ level: 'error', module: 'node', gid: undefined, text });
    expect(recent.last()).toHaveLength(100);
  });
});
