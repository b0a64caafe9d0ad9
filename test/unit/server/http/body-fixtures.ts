// Sends a body, and returns what was read from it or why it was refused.

import { expect } from 'vitest';
import type { OperationRequest } from '../../../../src/engine/commands/index.ts';
import type { TransactionInput } from '../../../../src/engine/transaction/index.ts';
import { testApi } from '../fakes.ts';

export async function accepted(
  body: unknown,
  flags: Readonly<Record<string, string>> = {},
): Promise<TransactionInput> {
  const { coordinator, post } = testApi({ flags });
  const reply = await post('submit', body);
  expect(reply.text).toBe('{"dtm_result":"SUCCESS"}');
  const [request] = coordinator.requests as [OperationRequest & { kind: 'submit' }];
  return request.transaction;
}

export async function refused(
  body: unknown,
  flags: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { coordinator, post } = testApi({ flags });
  const reply = await post('submit', body);
  expect(reply.status).toBe(500);
  expect(Object.keys(reply.json)).toEqual(['message']);
  expect(coordinator.requests).toEqual([]);
  return reply.json.message;
}
