import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { searchPrefixOf } from '../../../console/src/data/gid-prefix.ts';
import { RefetchThrottle } from '../../../console/src/data/refetch-throttle.ts';
import { ownPage } from '../../../console/src/pages/login/return.ts';
import { commandLine, quote, visible } from '../../../console/src/ui/escaping.ts';

it("a search for a long id finds its message's attempts", () => {
  expect(searchPrefixOf('order-7')).toBe('order-7');
  expect(searchPrefixOf(`a${'ü'.repeat(60)}`)).toBe(`a${'ü'.repeat(47)}`);
});

describe('foreign text in the console', () => {
  it('shows what has no shape, and keeps lines only where it is asked to', () => {
    expect(visible('订\u202e\u200b\n')).toBe('订‹U+202E›‹U+200B›‹U+000A›');
    expect(visible('a\n\tb\r', true)).toBe('a\n\tb‹U+000D›');
  });

  it('comes through a shell unchanged, on a line that hides nothing', () => {
    const words = [
      '',
      'a b',
      "it's",
      "\\'; echo x; \\\\ #\\",
      '$(echo x)',
      '`echo x`',
      '~',
      '*',
      '{a,b}',
      '#',
      '订单',
      "\n'; echo x; \\",
      '\u001b7\u202e!',
    ];
    const line = words.map(quote).join(' ');
    expect(visible(line)).toBe(line);
    expect(
      execFileSync('bash', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' }).split('\0'),
    ).toEqual([...words, '']);
  });

  it('has no backslash before a closing quote, which fish would take for an escape', () => {
    expect(quote(String.raw`a\'; id #`)).toBe(String.raw`'a'\\''\''; id #'`);
  });

  it('cannot become an option of the command', () => {
    expect(
      commandLine('txn abort', ['--all'], { reason: '--yes', rate: 0, force: false, type: '' }),
    ).toBe('assent txn abort --reason=--yes --rate 0 -- --all');
  });
});

it('a login leads only to pages of the console', () => {
  for (const next of [
    null,
    '//evil.test',
    '/\\evil.test',
    '/\t/evil.test',
    '/.//evil.test',
    'https://evil.test',
    'javascript:1',
    '/api/dtmsvr/resetCronTime',
    '/login',
  ]) {
    expect(ownPage(next)).toBe('/');
  }
  expect(ownPage('/transaction?gid=a%2Fb')).toBe('/transaction?gid=a%2Fb');
});

describe('a read of the console', () => {
  it.each([
    [10, 1_010],
    [2_000, 8_000],
  ])('that took %i ms, while something changed, is made once more at %i ms', (tookMs, dueMs) => {
    const throttle = new RefetchThrottle();
    throttle.started(0);
    throttle.mark();
    throttle.ended(tookMs);
    throttle.mark();
    expect([throttle.isDue(dueMs - 1), throttle.isDue(dueMs)]).toEqual([false, true]);
    throttle.started(dueMs);
    throttle.ended(dueMs + tookMs);
    expect(throttle.isDue(100 * dueMs)).toBe(false);
  });
});
