// With an archive, a transaction is deleted only as it was archived.

import { expect, it } from 'vitest';
import { type Actor, CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { stateKey } from '../../../../src/engine/state/index.ts';
import { hashPayload } from '../../../../src/engine/transaction/index.ts';
import { ARCHIVE_MACHINE } from '../../../../src/features/archive/engine.ts';
import { expectBoundedPurge } from '../../engine/execution/bounded-purge.ts';
import { DAY_MS, Replica, result, sagaInput } from '../../engine/machine/fixtures.ts';

const ARCHIVE_ON = { basedOn: 0, values: { 'archive.destination': '/a' } };

function give(replica: Replica, name: string, input: unknown, actor: Actor = CLUSTER_ACTOR) {
  return replica.operate({
    kind: 'directive',
    name,
    input: JSON.stringify(input),
    actor,
    reason: '',
  });
}

function expire(replica: Replica) {
  replica.submit(sagaInput('g', 1));
  replica.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
  replica.nowMs += 30 * DAY_MS;
  return { archived: [['g', hashPayload(replica.state.get(stateKey('g'))!)]] };
}

it('AR1: retention deletes nothing while the cluster has an archive', () => {
  const replica = new Replica({ features: [ARCHIVE_MACHINE] });
  expire(replica);
  give(replica, 'changeSettings', ARCHIVE_ON);
  replica.apply({ kind: 'purge', gids: ['g'] });
  expect(replica.find('g')).toBeDefined();
  give(replica, 'changeSettings', { basedOn: 1, values: {} });
  replica.apply({ kind: 'purge', gids: ['g'] });
  expect(replica.find('g')).toBeUndefined();
});

it('AR2: a gid that was used again is not deleted for the file of its first use', () => {
  const replica = new Replica({ features: [ARCHIVE_MACHINE] });
  give(replica, 'changeSettings', ARCHIVE_ON);
  const first = expire(replica);
  give(replica, 'purgeArchived', first);
  expect(replica.find('g')).toBeUndefined();
  expire(replica);
  give(replica, 'purgeArchived', first);
  expect(replica.find('g')).toBeDefined();
});

it.each(['archive.destination', 'backup.destination'])(
  'an operator cannot get at payloads by %s',
  (name) => {
    const operator: Actor = { method: 'jwt', name: 'o', roles: ['operator'], address: '' };
    const change = { basedOn: 0, values: { [name]: '/a' } };
    expect(
      give(new Replica({ features: [ARCHIVE_MACHINE] }), 'changeSettings', change, operator),
    ).toMatchObject({
      code: 'FORBIDDEN',
    });
  },
);

it('P8: purgeArchived reads about two MiB, however many large transactions it is given', () => {
  expectBoundedPurge(new Replica({ features: [ARCHIVE_MACHINE] }), (replica, gids) => {
    const archived = gids.map((gid) => [gid, hashPayload(replica.state.get(stateKey(gid))!)]);
    return () => give(replica, 'purgeArchived', { archived });
  });
});
