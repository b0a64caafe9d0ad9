// The names of targets, and the figures that are shown of them.

import { describe, expect, it } from 'vitest';
import { Health } from '../../../../src/engine/targets/health.ts';
import { findTarget } from '../../../../src/engine/targets/index.ts';
import { targetNameOf } from '../../../../src/engine/transaction/index.ts';

describe('the name of a target', () => {
  it.each([
    ['http://user:secret@BANK./in?key=1', 'http://bank:80'],
    ['https://bank?next=/in', 'https://bank:443'],
    ['http:///0x7f.1:0080\\in', 'http://127.0.0.1:80'],
    ['Bank/busi.Busi/In', 'bank:443'],
    ['[0::1]:80/busi.Busi/In', '[::1]:80'],
    ['etcd://bank/busi.Busi/In', 'invalid'],
    [`http://${'b'.repeat(254)}`, 'invalid'],
  ])('is the same however it is spelled (%#)', (url, name) => {
    expect([targetNameOf(url), targetNameOf(name)]).toEqual([name, name]);
  });

  it.each([
    [' HTTP://Bank/in ', ['http://bank:80']],
    ['bank:80', ['http://bank:80']],
    ['shop', ['https://shop:443']],
    ['bank', ['http://bank:80', 'bank:443']],
    ['https://bank', []],
    ['shop:1', []],
  ])('is looked for by "%s"', (text, found) => {
    expect(findTarget(text, ['http://bank:80', 'bank:443', 'https://shop:443']).found).toEqual(
      found,
    );
  });
});

describe('the health of a target', () => {
  it('counts the calls of the last minute', () => {
    const health = new Health();
    for (let ms = 1; ms <= 100; ms += 1)
      health.count(ms * 300, ms, ms > 90 ? 'timeout' : undefined);
    expect(health.stats(30_000)).toEqual({
      calls: 100,
      errors: 10,
      errorsByKind: { timeout: 10 },
      latencyMs: { p50: 54, p99: 100, max: 100 },
      lastAnswerMs: 27_000,
      lastErrorMs: 30_000,
    });
    expect(health.stats(90_000)).toMatchObject({ calls: 0, errors: 0, latencyMs: null });
  });
});
