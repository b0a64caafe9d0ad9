import { expect, it } from 'vitest';
import type { OperationRequest } from '../../../../src/engine/commands/index.ts';
import { VERSION_GATES } from '../../../../src/engine/operations/version-gates.ts';
import { DEFAULTS as defaults, sagaInput } from '../machine/fixtures.ts';

const plain = sagaInput('own', 1);
const guarded = sagaInput('own', 1, { options: { extensions: { positionalGid: 'old' } } });

it('a positional gid needs version 20 wherever it is, since an rc.5 leader would ignore it', () => {
  const requests: readonly OperationRequest[] = [
    { kind: 'submit', transaction: guarded, defaults },
    { kind: 'prepareStart', transaction: guarded, start: plain, defaults },
    { kind: 'prepareStart', transaction: plain, start: guarded, defaults },
    { kind: 'prepareStart', transaction: plain, start: plain, defaults },
  ];
  const versions = requests.map(
    (request) => VERSION_GATES.find((gate) => gate.isUsedBy(request))?.version,
  );
  expect(versions).toEqual([20, 20, 20, undefined]);
});
