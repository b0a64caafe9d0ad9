// Names of services that are not resolved must not hold up others.

import type { LookupFunction } from 'node:net';
import { expect, it } from 'vitest';
import { type DnsProbe, NameLookups } from '../../../../src/server/network/name-lookups.ts';

/** Servers answer the question about a name at once, but for names that begin with "silent". */
const atOnce: DnsProbe = (name, done) => done(!name.startsWith('silent'));

function lookups(question = atOnce) {
  const asked: { name: string; answer: () => void; fail: (afterMs: number) => void }[] = [];
  let nowMs = 0;
  const ask: LookupFunction = (name, _options, done) => {
    const answer = () => done(null, '127.0.0.1', 4);
    const fail = (afterMs: number) => {
      nowMs += afterMs;
      done(new Error('EAI_AGAIN'), '');
    };
    asked.push({ name, answer, fail });
  };
  const { lookup } = new NameLookups(ask, question, () => nowMs);
  const answered: string[] = [];
  const find = (name: string): void => lookup(name, {}, () => answered.push(name));
  const passes = (ms: number): void => {
    nowMs += ms;
  };
  return { asked, answered, find, passes };
}

it('one name is asked for once at a time, and all who wait are answered', () => {
  const { asked, answered, find } = lookups();
  for (let count = 0; count < 128; count += 1) find('a');
  expect(asked).toHaveLength(1);
  asked[0]?.answer();
  expect(answered).toHaveLength(128);
  find('a');
  expect(asked).toHaveLength(2);
});

it('three new names at most are asked for together; the others follow in their order', () => {
  const { asked, answered, find } = lookups();
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f', 'g']) find(name);
  expect(asked.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
  asked[2]?.answer();
  expect(answered).toEqual(['c']);
  expect(asked.at(-1)?.name).toBe('d');
});

it('new names without an answer do not hold up a name that was found before', () => {
  const { asked, answered, find } = lookups();
  find('known');
  asked[0]?.answer();
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f', 'g']) find(name);
  find('known');
  expect(asked.at(-1)?.name).toBe('known');
  asked.at(-1)?.answer();
  expect(answered).toEqual(['known', 'known']);
});

it('names whose server was silent do not hold up new ones, and are asked for again in their turn', () => {
  const { asked, find } = lookups();
  const silent = ['a', 'b', 'c'];
  for (const name of silent) find(name);
  for (const { fail } of asked.splice(0)) fail(5_000);
  for (const name of silent) find(name);
  for (const name of ['x', 'y']) find(name);
  expect(asked.map(({ name }) => name)).toEqual(['a', 'b', 'x']);
  asked[0]?.answer();
  expect(asked.at(-1)?.name).toBe('c');
});

it('a name that fails at once keeps its place before those whose server is silent', () => {
  const { asked, find } = lookups();
  find('known');
  asked[0]?.answer();
  find('known');
  asked[1]?.fail(1);
  for (const name of ['a', 'b', 'c']) find(name);
  find('known');
  expect(asked.at(-1)?.name).toBe('known');
});

it('however many names have a silent server, one that has an answer is looked up at once', () => {
  const { asked, answered, find } = lookups();
  for (let count = 0; count < 300; count += 1) find(`silent${count}`);
  expect(asked.map(({ name }) => name)).toEqual(['silent0', 'silent1']);
  find('new');
  expect(asked.at(-1)?.name).toBe('new');
  asked.at(-1)?.answer();
  expect(answered).toEqual(['new']);
  asked[0]?.answer();
  expect(asked.at(-1)?.name).toBe('silent2');
});

it('a name whose turn does not come in time is given up, and is asked about again by the next call', async () => {
  let isServerAway = true;
  const { asked, answered, find, passes } = lookups((_name, done) => done(!isServerAway));
  for (let count = 0; count < 300; count += 1) find(`n${count}`);
  find('honest');
  isServerAway = false;
  passes(5_000);
  find('honest');
  expect(asked.at(-1)?.name).toBe('honest');
  await new Promise((resolve) => process.nextTick(resolve));
  // Two are still being looked up.
  expect(answered).toHaveLength(299);
  asked.at(-1)?.answer();
  expect(answered.filter((name) => name === 'honest')).toHaveLength(2);
});

it('a name that was given up does not take the place that becomes free', () => {
  const { asked, find, passes } = lookups();
  for (const name of ['silent1', 'silent2', 'silent3']) find(name);
  passes(5_000);
  asked[0]?.answer();
  expect(asked.map(({ name }) => name)).toEqual(['silent1', 'silent2']);
});

it('256 names at most are asked about together; the others follow in their order', () => {
  const questions: { name: string; done: (isAnswered: boolean) => void }[] = [];
  const { asked, find } = lookups((name, done) => questions.push({ name, done }));
  for (let count = 0; count < 300; count += 1) find(`n${count}`);
  expect(questions).toHaveLength(256);
  expect(asked).toEqual([]);
  questions[7]?.done(true);
  expect(asked.map(({ name }) => name)).toEqual(['n7']);
  expect(questions.slice(256).map(({ name }) => name)).toEqual(['n256']);
});

it('a name about which nobody could be asked yet is not given up', () => {
  const questions: { name: string; done: (isAnswered: boolean) => void }[] = [];
  const { asked, answered, find, passes } = lookups((name, done) => questions.push({ name, done }));
  for (let count = 0; count < 256; count += 1) find(`n${count}`);
  find('honest');
  passes(5_000);
  questions[0]?.done(false);
  questions.at(-1)?.done(true);
  expect(questions.at(-1)?.name).toBe('honest');
  expect(asked.at(-1)?.name).toBe('honest');
  asked.at(-1)?.answer();
  expect(answered).toContain('honest');
});

it('nothing is asked about localhost, nor about a name that was found last time', () => {
  const questions: string[] = [];
  const { asked, find } = lookups((name, done) => {
    questions.push(name);
    done(true);
  });
  find('localhost');
  find('known');
  asked[1]?.answer();
  find('known');
  expect(asked.map(({ name }) => name)).toEqual(['localhost', 'known', 'known']);
  expect(questions).toEqual(['known']);
});

it('a known name whose server was away for a while does not wait behind those that stay silent', () => {
  const { asked, find } = lookups();
  find('known');
  asked[0]?.answer();
  find('known');
  asked[1]?.fail(5_000);
  for (const name of ['silent1', 'silent2', 'silent3']) find(name);
  find('known');
  expect(asked.at(-1)?.name).toBe('known');
});

it('options that mean the same share a look-up', () => {
  const asked: unknown[] = [];
  const { lookup } = new NameLookups((_name, options) => asked.push(options), atOnce);
  lookup('a', { all: true }, () => undefined);
  lookup('a', { all: true, family: 0, hints: 0 }, () => undefined);
  expect(asked).toHaveLength(1);
});
