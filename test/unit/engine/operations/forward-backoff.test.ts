import { describe, expect, it } from 'vitest';
import { AdmittedOperations } from '../../../../src/engine/operations/admitted-operations.ts';
import { ForwardBackoff } from '../../../../src/engine/operations/forward-backoff.ts';
import { CAPACITY, node } from './event-loop-model.ts';

describe('a follower whose leader has shed requests (FB1)', () => {
  const submit = (gid: string, name = '', type = 'saga') =>
    ({
      kind: 'submit',
      transaction: { gid, type },
      requester: { actor: { name } },
    }) as never;

  function follower() {
    const { clock, turn, freeze } = node();
    const isStored = (gid: string) => gid === 'prepared';
    const operations = new AdmittedOperations({ clock, isStored } as never, 8_000);
    /** For three seconds, which lowers the share to its minimum. */
    const refuse = (name: string, afterMs: number) => {
      for (let count = 0; count < 30; count += 1) {
        freeze(100);
        turn();
        operations.leaderRefused(submit('first', name), afterMs);
      }
    };
    const kindsOf = async (...requests: never[]) => {
      const run = async () => ({ kind: 'unknown', message: '' }) as const;
      const outcomes = requests.map((one) => operations.execute(one, 5_000, undefined, run));
      return (await Promise.all(outcomes)).map(({ kind }) => kind).join(' ');
    };
    refuse('', 5);
    void kindsOf(submit('forwarded'));
    return { operations, refuse, kindsOf, turn, freeze };
  }

  it('sheds at most seven of that client in a row', async () => {
    const { operations, kindsOf } = follower();
    const requests = Array.from({ length: 9 }, (_, at) => submit(`g${at}`));
    expect(await kindsOf(...requests)).toBe(`${'refused '.repeat(7)}unknown refused`);
    expect(operations.status().shedCount).toBe(8);
  });

  it('is not sped up by the requests of accepted transactions', async () => {
    const { refuse, kindsOf } = follower();
    refuse('shop', 5);
    expect(await kindsOf(submit('m', 'shop', 'msg'), submit('a', 'shop'))).toBe('unknown unknown');
  });

  it('sheds as many in a row after a further refusal, or a repeated request', async () => {
    const { refuse, kindsOf } = follower();
    refuse('', 5);
    const requests = Array.from({ length: 8 }, (_, at) => submit(`g${at}`));
    expect(await kindsOf(...requests.toSpliced(1, 0, submit('prepared')))).toBe(
      `refused unknown ${'refused '.repeat(6)}unknown`,
    );
  });

  it("ends a client's backoff while that of another goes on", async () => {
    const { refuse, kindsOf } = follower();
    refuse('shop', 5);
    expect(await kindsOf(submit('a'), submit('b'))).toBe('unknown unknown');
  });

  it('sheds none for requests that have run out of time in a burst', async () => {
    const { refuse, kindsOf } = follower();
    refuse('shop', 4_000);
    expect(await kindsOf(submit('a', 'shop'), submit('b', 'shop'))).toBe('unknown unknown');
  });

  it('forwards those of other tokens, and those of accepted transactions', async () => {
    const { kindsOf } = follower();
    const requests = [submit('a', 'shop'), submit('prepared'), { kind: 'abort' } as never];
    expect(await kindsOf(...requests)).toBe('unknown unknown unknown');
  });

  it('forwards what may follow a request that it has not applied yet', async () => {
    const callback = { kind: 'prepareWorkflow', transaction: { gid: 'w' } } as never;
    expect(await follower().kindsOf(submit('m', '', 'msg'), callback)).toBe('unknown unknown');
  });

  it('keeps its own queue short, until the leader has been calm for two seconds', () => {
    const { operations, turn, freeze } = follower();
    const states = [1_000, 1_100, 0].map((ms) => {
      const { isShedding } = operations.status();
      freeze(ms);
      turn();
      return isShedding;
    });
    expect([states[1], states.at(-1)]).toEqual([true, false]);
  });

  it('forgets them within a second', async () => {
    const { kindsOf, turn, freeze } = follower();
    freeze(1_000);
    turn();
    expect(await kindsOf(submit('a'))).toBe('unknown');
  });
});

/** 30 s of an overload at a leader that is shedding, all through one follower. */
function overload(factor: number, roundTripMs: number, pauseMs: number) {
  const { clock, queue, offer, arrive, turn, freeze, ended } = node();
  offer(15, { '': 3 * CAPACITY });
  const backoff = new ForwardBackoff(clock);
  const startMs = clock.monotonicMs();
  const repliesAtMs: number[] = [];
  const counts = { sent: 0, admitted: 0, refused: 0, turnsWithoutShedding: 0 };
  let pauseAtMs = 0;
  ended.length = 0;
  for (let nowMs = 0; nowMs < 30_000; nowMs = clock.monotonicMs() - startMs) {
    for (; (repliesAtMs[0] ?? Infinity) <= nowMs; repliesAtMs.shift()) backoff.leaderRefused('');
    for (; counts.sent < (nowMs * factor * CAPACITY) / 1_000; counts.sent += 1) {
      if (backoff.isDue('')) backoff.shed('');
      else {
        backoff.forwarded('');
        arrive();
      }
    }
    const verdicts = ended.splice(0);
    const refusals = verdicts.filter(({ isShed }) => isShed);
    counts.admitted += verdicts.length - refusals.length;
    counts.refused += refusals.length;
    counts.turnsWithoutShedding += Number(!queue.status().isShedding);
    repliesAtMs.push(...refusals.map(() => nowMs + roundTripMs));
    if (nowMs >= pauseAtMs) {
      freeze(pauseMs);
      pauseAtMs += 900;
    }
    turn();
  }
  return counts;
}

describe.each([1.2, 2, 3, 8])('%f times the capacity, all through a follower (FB2)', (factor) => {
  it.each([0, 40, 120])('keeps the leader busy with admissions, %i ms away', (roundTripMs) => {
    const { sent, admitted, refused } = overload(factor, roundTripMs, 0);
    expect(admitted / 30).toBeGreaterThan(0.95 * CAPACITY);
    expect(refused / sent).toBeLessThan(0.2);
  });

  it.each([50, 150])('keeps the leader shedding through GC pauses of %i ms', (pauseMs) => {
    expect(overload(factor, 80, pauseMs).turnsWithoutShedding).toBe(0);
  });
});
