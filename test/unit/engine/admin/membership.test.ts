import { expect, it } from 'vitest';
import { declarationOf } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { Replica } from '../machine/fixtures.ts';

const LIST = ['a:1', 'b:1', 'c:1'];

function declared() {
  const replica = new Replica();
  const give = (name: string, input: object) =>
    replica.operate({
      kind: 'directive',
      name,
      input: JSON.stringify({ clusterId: 'c', ...input }),
      actor: CLUSTER_ACTOR,
      reason: '',
    }).kind;
  return { give, of: (clusterId = 'c') => declarationOf(replica.state, clusterId) };
}

it('DM1: only a change raises the generation, and an old generation changes nothing', () => {
  const { give, of } = declared();
  give('declareMembers', { addresses: LIST });
  expect(give('declareMembers', { addresses: LIST.toReversed(), generation: 0 })).toBe('success');
  expect(give('declareMembers', { addresses: [], generation: 0 })).toBe('error');
  const step = { action: 'member.replace', address: 'a:1', reason: '', replacedBy: 'new' };
  expect(give('recordMemberStep', { ...step, generation: 0 })).toBe('error');
  expect(of()).toMatchObject({ generation: 1, addresses: LIST, replacements: [] });
});

it('the time of a replacement outlasts a longer list', () => {
  const { give, of } = declared();
  give('declareMembers', { addresses: LIST });
  const step = { action: 'member.replace', address: 'a:1', reason: '', replacedBy: 'new' };
  give('recordMemberStep', { ...step, generation: 1 });
  give('declareMembers', { addresses: [...LIST, 'd:1'] });
  expect(of().replacements).toMatchObject([{ address: 'a:1', birthId: 'new' }]);
});

it('turning management off before it was on keeps cluster.manage from turning it on', () => {
  const { give, of } = declared();
  give('declareMembers', { addresses: [] });
  expect(give('declareMembers', { addresses: LIST, generation: 0 })).toBe('error');
  expect(of().addresses).toEqual([]);
});

it('DM2: a restored cluster is not managed by the list of the original', () => {
  const { give, of } = declared();
  give('declareMembers', { addresses: LIST });
  expect(of('restored')).toMatchObject({ generation: 0, addresses: [] });
});
