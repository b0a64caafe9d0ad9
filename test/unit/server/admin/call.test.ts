// A refusal later in the same request must not say that nothing was done.

import { expect, it } from 'vitest';
import { acknowledgeWorkflow, recordNote } from '../../../../src/engine/admin/index.ts';
import { Call } from '../../../../src/server/admin/call.ts';

it.each([
  ['a command that has changed the state', acknowledgeWorkflow, 'applied', 1],
  ['a refused command', acknowledgeWorkflow, 'failed', 0],
  ['a note for the audit log', recordNote, 'applied', 0],
])('%s counts as this many writes of its request', async (_, command, kind, expected) => {
  let count = 0;
  const call = new Call({} as never, { writes: { record: () => (count += 1) } } as never);
  const admin = { propose: () => Promise.resolve({ kind, code: 'NOT_POSSIBLE', message: 'no' }) };
  Object.defineProperty(call, 'replica', { value: { admin } });
  await call.propose(command as never, {}).catch(() => undefined);
  expect(count).toBe(expected);
});
