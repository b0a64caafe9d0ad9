import { describe, expect, it } from 'vitest';
import { transaction } from '../fakes.ts';
import { followerWith } from './follower.ts';

const LONG_MS = 200_000;

describe('the warm-up of a follower', () => {
  it('waits for load, and rehearses a bounded number once in each period of it', async () => {
    const { clock, cluster, rehearsals } = followerWith();
    const counts = [];
    for (const begun of [9_999, 10_000, 5_000, 50_000, 1_000, 10_000]) {
      cluster.begun = begun;
      await clock.advance(LONG_MS);
      counts.push(rehearsals.length);
    }
    expect(counts).toEqual([0, 1, 1, 1, 1, 2]);
    expect(rehearsals.map(({ kinds, isOpen }) => [kinds.length, isOpen])).toEqual([
      [1_500, false],
      [1_500, false],
    ]);
  });

  it('rehearses the types and protocols of the newest transactions, once it can read them', async () => {
    const { clock, cluster, rehearsals } = followerWith();
    cluster.newest = { kind: 'refused', code: 'READ_TIMEOUT', message: '', retryAfterMs: 1 };
    await clock.advance(LONG_MS);
    expect(rehearsals).toEqual([]);
    const { definition, state } = transaction();
    const transactions = [
      { state, definition: { ...definition, type: 'tcc', protocol: 'grpc' } },
      { state, definition: { ...definition, type: 'msg', protocol: 'json-rpc' } },
    ] as const;
    cluster.newest = { kind: 'value', value: { transactions, nextPosition: '' } };
    await clock.advance(LONG_MS);
    const kinds = rehearsals[0]?.kinds.map(({ type, protocol }) => `${type} ${protocol}`);
    expect(new Set(kinds)).toEqual(new Set(['tcc grpc', 'msg http']));
  });

  it.each(['leads', 'stops'])('ends as soon as the node %s', async (what) => {
    const { clock, cluster, rehearsals, warmUp } = followerWith();
    await clock.advance(3_000);
    const kinds = [...(rehearsals[0]?.kinds ?? [])];
    expect(rehearsals).toEqual([{ kinds, isOpen: true }]);
    if (what === 'leads') cluster.isLeader = true;
    else warmUp.stop();
    await clock.advance(LONG_MS);
    expect(rehearsals).toEqual([{ kinds, isOpen: false }]);
  });

  it('is not needed by a node that has led under load', async () => {
    const { clock, cluster, rehearsals } = followerWith();
    for (const isLeader of [true, false]) {
      cluster.isLeader = isLeader;
      await clock.advance(LONG_MS);
    }
    expect(rehearsals).toEqual([]);
  });

  it('closes a rehearsal that fails, warns once, and tries no more', async () => {
    const { clock, cluster, rehearsals, logger } = followerWith();
    cluster.failure = new Error('no socket');
    await clock.advance(LONG_MS);
    expect(rehearsals).toEqual([{ kinds: [], isOpen: false }]);
    expect(logger.records.map(({ level }) => level)).toEqual(['info', 'warn']);
  });
});
