// The decisions of the chart's hook. test/deploy/end-to-end runs the hook itself.

import { describe, expect, it } from 'vitest';
import { blindStep, type DesiredState, nextStep } from '../../../deploy/helm/assent/jobs/plan.mts';

const ADDRESSES = Array.from({ length: 9 }, (_, ordinal) => `pod-${ordinal}:36791`);
const DESIRED: DesiredState = {
  addresses: ADDRESSES,
  replicas: 3,
  manage: 'auto',
  guardsRollout: true,
  guardsScaleDown: true,
};

/** A character for each ordinal: `+` is a healthy voter, and `-` one whose pod is down. */
const podsOf = (states: string) =>
  states.split('').map((state, ordinal) => ({ ordinal, isReady: state === '+' }));

function step(states: string, desired: Partial<DesiredState> = {}, declared = states.length) {
  const pods = podsOf(states);
  return nextStep({ ...DESIRED, ...desired }, pods, {
    tolerance: pods.filter(({ isReady }) => isReady).length - Math.floor(pods.length / 2) - 1,
    members: pods.map(({ ordinal, isReady }) => ({
      address: ADDRESSES[ordinal]!,
      role: 'voter',
      state: isReady ? 'well' : 'unreachable',
    })),
    declared: ADDRESSES.slice(0, declared).reverse(),
  }).kind;
}

describe('scaling down', () => {
  it('declares the new list, and waits until the others are removed', () => {
    expect([step('+++++'), step('+++++', {}, 3), step('+++')]).toEqual([
      'declare',
      'wait',
      'proceed',
    ]);
  });

  it('is refused in an unmanaged cluster, also if the members only seem to be gone', () => {
    expect([step('+++++', {}, 0), step('+++--', {}, 0)]).toEqual(['refuse', 'refuse']);
    expect(step('+++++', { guardsScaleDown: false }, 0)).toBe('proceed');
  });

  it('waits if the cluster cannot be asked, even in an upgrade that is the repair', () => {
    expect(blindStep({ ...DESIRED, guardsRollout: false }, podsOf('-----'), '').kind).toBe('wait');
    expect(blindStep({ ...DESIRED, guardsScaleDown: false }, podsOf('-----'), '').kind).toBe(
      'proceed',
    );
  });
});

describe('a rollout', () => {
  it.each([
    ['-++', 'wait'],
    ['+-+', 'wait'],
    ['++-', 'proceed'],
    ['-++++', 'proceed'],
    ['+++--', 'wait'],
  ])('with the pods %s must %s', (states, kind) => {
    expect(step(states, { replicas: states.length })).toBe(kind);
    expect(step(states, { replicas: states.length, guardsRollout: false })).toBe('proceed');
  });

  it('waits for the last member if Kubernetes takes its pod for ready, and for too few voters', () => {
    const members = ['well', 'well', 'unreachable'].map((state, at) => ({
      address: ADDRESSES[at]!,
      role: 'voter',
      state,
    }));
    const cluster = { tolerance: 0, members, declared: [] };
    expect(nextStep(DESIRED, podsOf('+++'), cluster).kind).toBe('wait');
    expect(
      nextStep(DESIRED, podsOf('++-'), { ...cluster, members: members.slice(0, 2) }).kind,
    ).toBe('wait');
  });

  it('waits for a pod that is terminating, although its member is still healthy', () => {
    const declared = ADDRESSES.slice(0, 3);
    const members = declared.map((address) => ({ address, role: 'voter', state: 'well' }));
    const cluster = { tolerance: 1, members, declared };
    expect(nextStep(DESIRED, podsOf('-++'), cluster).kind).toBe('wait');
    expect(nextStep(DESIRED, podsOf('++-'), cluster).kind).toBe('proceed');
  });

  it('goes by the pods if the cluster cannot be asked', () => {
    const kinds = ['', '---', '+++', '-++'].map(
      (states) => blindStep(DESIRED, podsOf(states), '').kind,
    );
    expect(kinds).toEqual(['proceed', 'proceed', 'proceed', 'wait']);
    expect(blindStep({ ...DESIRED, replicas: 5 }, podsOf('+++'), '').kind).toBe('wait');
  });
});

describe('the list', () => {
  it('stays while the upgrade may still be refused', () => {
    expect([step('-++', { replicas: 5 }), step('-++++')]).toEqual(['wait', 'wait']);
    expect([step('+++', { replicas: 5 }), step('+++--')]).toEqual(['declare', 'declare']);
  });

  it('is declared or deleted only on request', () => {
    expect(step('+++', { replicas: 5 }, 0)).toBe('proceed');
    expect(step('+++', { manage: true }, 0)).toBe('declare');
    expect(step('+++', { manage: false })).toBe('unmanage');
  });
});
