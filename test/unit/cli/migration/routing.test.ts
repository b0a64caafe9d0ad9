import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import type { Phase } from '../../../../src/cli/migration/phases.ts';
import { type Backend, Routing } from '../../../../src/cli/migration/routing.ts';
import { grpcSubject, httpSubject } from '../../../../src/cli/migration/subjects.ts';
import { grpcMethods } from '../../../support/dtm-grpc.ts';

function world(phase: Phase) {
  const dtm = new Map([
    ['open', 'prepared'],
    ['done', 'succeed'],
    ['moving', 'moving-sub'],
    ['moved', 'moved-sub'],
  ]);
  const seen = { imported: [] as string[], nowMs: 0, lookUp: Promise.resolve() };
  const routing = new Routing(
    {
      statusInDtm: async (gid) => {
        const status = dtm.get(gid);
        await seen.lookUp;
        return status;
      },
      isInAssent: async (gid) => gid === 'ours' || gid === 'moved',
      importOne: async (gid) => {
        if (gid === 'invalid') throw new Error('cannot be imported');
        seen.imported.push(gid);
      },
      nowMs: () => seen.nowMs,
    },
    phase,
  );
  const sideOf = (gid: string) => routing.route({ gid }, async (side) => side);
  return { dtm, seen, routing, sideOf };
}

it.each([
  ['dtm', 'dtm dtm dtm', []],
  ['split', 'assent dtm dtm', []],
  ['import', 'assent assent assent', ['open', 'done']],
  ['assent', 'assent assent assent', []],
] as const)(
  'RT3: in the phase %s, a new, an open and a finished gid go to %s',
  async (phase, sides, imported) => {
    const { seen, sideOf } = world(phase);
    expect((await Promise.all(['new', 'open', 'done'].map(sideOf))).join(' ')).toBe(sides);
    expect(seen.imported).toEqual(imported);
  },
);

it('RT3: what is fenced never goes to dtm, and what cannot be imported is not taken for new', async () => {
  const { dtm, seen, sideOf } = world('split');
  dtm.set('invalid', 'moving-prep');
  expect([await sideOf('moving'), await sideOf('moved'), seen.imported]).toEqual([
    'assent',
    'assent',
    ['moving'],
  ]);
  await expect(sideOf('invalid')).rejects.toThrow('cannot be imported');
  dtm.set('lost', 'moved-prep');
  await expect(sideOf('lost')).rejects.toThrow('Assent does not have it');
});

it('on the way back, what Assent has stays there', async () => {
  const { sideOf } = world('back');
  expect([await sideOf('ours'), await sideOf('new')]).toEqual(['assent', 'dtm']);
});

it("RT2: dtm's gids wait during the hold, and new ones do not", async () => {
  const { seen, routing, sideOf } = world('hold');
  const held = sideOf('open');
  expect(await sideOf('new')).toBe('assent');
  await expect.poll(() => routing.stats.held).toBe(1);
  seen.nowMs = 700;
  routing.enter('import');
  expect(await held).toBe('assent');
  expect(routing.stats).toMatchObject({ toDtm: 0, held: 0, longestHoldMs: 700 });
});

it('RT2: a request that was looked up before the hold does not slip through to dtm', async () => {
  const { seen, routing, sideOf } = world('split');
  let answer = (): void => undefined;
  seen.lookUp = new Promise((resolve) => (answer = resolve));
  void sideOf('open');
  routing.enter('hold');
  answer();
  await expect.poll(() => routing.stats.held).toBe(1);
  expect(routing.stats.toDtm).toBe(0);
});

it.each([
  ['dtm', 'split', 'dtm'],
  ['split', 'back', 'assent'],
] as const)(
  'RT1: from %s to %s, a gid that is not stored yet stays with %s',
  async (from, to, side) => {
    const { seen, routing, sideOf } = world(from);
    let fail: (error: Error) => void = () => undefined;
    const first = routing.route(
      { gid: 'new' },
      () => new Promise<Backend>((_, reject) => (fail = reject)),
    );
    await expect.poll(() => routing.stats.toDtm + routing.stats.toAssent).toBe(1);
    routing.enter(to);
    expect(await sideOf('new')).toBe(side);
    fail(new Error('no response'));
    await expect(first).rejects.toThrow();
    expect(await sideOf('new')).toBe(side);
    seen.nowMs += 60_000;
    expect(await sideOf('new')).not.toBe(side);
  },
);

it('RT1: during the hold, a gid that dtm may still store does not go to Assent', async () => {
  const { routing, sideOf } = world('dtm');
  const lost = routing.route({ gid: 'new' }, () => Promise.reject(new Error('no response')));
  await expect(lost).rejects.toThrow();
  routing.enter('hold');
  const repeated = sideOf('new');
  await expect.poll(() => routing.stats.held + routing.stats.toAssent).toBe(1);
  expect(routing.stats.toAssent).toBe(0);
  routing.enter('import');
  expect(await repeated).toBe('assent');
});

it('changes of topics wait while the topics are copied', async () => {
  const { routing } = world('dtm');
  routing.holdTopics(true);
  const change = routing.route('topics', async (side) => side);
  await expect.poll(() => routing.stats.held).toBe(1);
  routing.enter('split');
  expect(await change).toBe('assent');
});

describe('the subject of a request', () => {
  it.each([
    ['POST /api/dtmsvr/submit', '{"gid":"a","GID":"b;\\n"}', { gid: 'b' }],
    ['POST /api/json-rpc', '{"gid":"no","params":{"gid":"a"}}', { gid: 'a' }],
    ['POST /api/json-rpc', '{"params":{"gid":"a;b"}}', { gid: 'a;b' }],
    ['POST /api/dtmsvr/submit?gid=no', '{', 'nothing'],
    ['GET /api/dtmsvr/query?gid=%E8%AE%A2+1', '', { gid: '订 1' }],
    ['GET /api/dtmsvr/subscribe?topic=t&gid=no', '', 'topics'],
    ['DELETE /api/dtmsvr/topic/t', '', 'topics'],
    ['GET /v1/tokens', '', undefined],
    ['GET /api/dtmsvr/../../v1/tokens', '', undefined],
    ['GET /api/dtmsvr/topic/%2E%2e', '', undefined],
    ['GET http://elsewhere/api/ping', '', undefined],
  ])('%s', (line, body, subject) => {
    const [method, target] = line.split(' ') as [string, string];
    expect(httpSubject(method, target, Buffer.from(body))).toEqual(subject);
  });

  it('over gRPC, also compressed or behind other fields', () => {
    const { path, requestSerialize } = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm')['Submit']!;
    const rest = requestSerialize({ TransType: 'saga', BinPayloads: [Buffer.alloc(300, 0x0a)] });
    const message = Buffer.concat([rest, requestSerialize({ Gid: '订;单' })]);
    const framed = (flag: number, bytes: Buffer) =>
      Buffer.concat([Buffer.of(flag, 0, 0, 0, 0), bytes]);
    expect(grpcSubject(path, framed(0, message))).toEqual({ gid: '订;单' });
    expect(grpcSubject(path, framed(1, gzipSync(message)))).toEqual({ gid: '订;单' });
    expect(grpcSubject(path, framed(0, Buffer.of(0x80)))).toBe('nothing');
  });
});
