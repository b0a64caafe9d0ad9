// Which stores a cluster takes for its own. test/cluster/dtm-migration/identity.test.ts has the real servers.

import { expect, it } from 'vitest';
import { pairingByContents, pairingByMarker } from '../../../../src/cli/migration/pairing.ts';
import type { Migration } from '../../../../src/cli/migration/phases.ts';
import { markerOf } from '../../../../src/cli/migration/store.ts';

const MARK = { id: 'm', clusterId: 'c', isConfirmed: true, isAdopted: false };

it.each([
  ['its own migration', 'm', MARK, 'fits'],
  ['its own, after a restore has renamed the cluster', 'm', { ...MARK, clusterId: 'old' }, 'fits'],
  ['an interrupted pairing', null, { ...MARK, isConfirmed: false }, 'fits'],
  [
    "another cluster's interrupted pairing",
    null,
    { ...MARK, clusterId: 'd', isConfirmed: false },
    'otherCluster',
  ],
  ['MR2: an earlier cluster of the same name', null, MARK, 'otherCluster'],
  ['another migration', 'n', MARK, 'otherCluster'],
  ['an unreadable mark', null, markerOf('{"id":'), 'otherCluster'],
] as const)('a mark of %s', (_what, id, mark, expected) => {
  expect(pairingByMarker({ id, clusterId: 'c', phase: 'dtm', router: null }, mark)).toBe(expected);
});

it.each([
  ['dtm', undefined, 'hasOpen', 'fits'],
  ['dtm', undefined, 'hasMoving', 'otherCluster'],
  ['split', 'split', 'hasOpen', 'fits'],
  ['hold', 'hold', 'hasMoving', 'fits'],
  ['import', undefined, 'hasMoving', 'fits'],
  ['back', 'back', 'hasOpen', 'fits'],
  ['assent', undefined, 'hasImported', 'fits'],
  ['assent', 'assent', 'nothing', 'fits'],
  ['assent', undefined, 'nothing', 'otherStore'],
  ['assent', 'assent', 'hasOpen', 'otherStore'],
] as const)(
  'without ids, in the phase %s with a router in %s: %s is %s',
  (phase, reached, fact, expected) => {
    const migration = { phase, router: reached ? { phase: reached } : null } as Migration;
    const evidence = { hasOpen: false, hasMoving: false, hasImported: false, [fact]: true };
    expect(pairingByContents(migration, evidence)).toBe(expected);
  },
);
