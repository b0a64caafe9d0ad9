import { expect, it } from 'vitest';
import { whyTransferMustWait } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { Replica } from '../machine/fixtures.ts';

const MINUTE_MS = 60_000;

/** Moves, lets the pause pass, and returns its minutes. */
function pauseAfterMove(replica: Replica, zone = 'east'): number {
  const move = { leaderId: 1, to: 2, zone };
  const input = JSON.stringify(move);
  const record = () =>
    replica.operate({
      kind: 'directive',
      name: 'recordLeaderMove',
      input,
      actor: CLUSTER_ACTOR,
      reason: '',
    });
  expect([record().kind, record().kind]).toEqual(['success', 'error']);
  let minutes = 0;
  for (; whyTransferMustWait(replica.state, move, replica.nowMs) !== undefined; minutes += 1)
    replica.nowMs += MINUTE_MS;
  return minutes;
}

it('the pause between moves doubles up to an hour (leader-moves.ts LM1)', () => {
  const replica = new Replica();
  const pauses = Array.from({ length: 8 }, () => pauseAfterMove(replica));
  expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 60, 60]);
});

it('it is a minute again after ten quiet minutes, and for another zone', () => {
  const replica = new Replica();
  pauseAfterMove(replica);
  replica.nowMs += 9 * MINUTE_MS;
  expect(pauseAfterMove(replica)).toBe(2);
  replica.nowMs += 10 * MINUTE_MS;
  expect([pauseAfterMove(replica), pauseAfterMove(replica, 'west')]).toEqual([1, 1]);
});
