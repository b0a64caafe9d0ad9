// Assertions on the replies of dtm's routes.

import { expect } from 'vitest';
import { JSON_TYPE, type Reply } from './client.ts';

export function expectReply(reply: Reply, status: number, text: string): void {
  expect([reply.status, reply.type, reply.text]).toEqual([status, JSON_TYPE, text]);
}
