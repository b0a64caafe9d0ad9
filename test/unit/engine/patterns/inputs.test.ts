// What clients say in `custom_data`: read in linear time, once, whatever was stored before it was bounded.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createPatterns } from '../../../../src/engine/patterns/index.ts';
import { bytesOfBase64, isBase64 } from '../../../../src/engine/patterns/workflow-input.ts';
import type {
  TransactionInput,
  TransactionType,
} from '../../../../src/engine/transaction/index.ts';
import { processorMs } from '../../../support/processor-time.ts';

const patterns = createPatterns();
const DEFAULTS = {
  timeoutToFailMs: 35_000,
  retryIntervalMs: 10_000,
  requestTimeoutMs: 3_000,
  retentionMs: 86_400_000,
  preparedExpiryMs: 604_800_000,
  strictResubmit: false,
};

function input(type: TransactionType, customData: string, stepCount = 0): TransactionInput {
  const steps = Array.from({ length: stepCount }, () => ({ action: '', compensate: '' }));
  return {
    gid: 'g',
    type,
    steps,
    payloads: steps.map(() => new Uint8Array()),
    queryPrepared: undefined,
    protocol: undefined,
    customData,
    rollbackReason: undefined,
    options: {},
  };
}

/** Generous for a busy machine; what grows with the square of its input takes minutes. */
const LINEAR_MS = 5_000;

describe('orders of a saga', () => {
  it('half a million numbers are read in linear time', async () => {
    const numbers = Array.from({ length: 500_000 }, (_, at) => at);
    const customData = JSON.stringify({ orders: { 1: numbers } });
    const spentMs = await processorMs(() => {
      expect(patterns.saga?.validate(input('saga', customData, 2))).toEqual({
        kind: 'error',
        message: 'custom_data: orders name step 2, but there are 2 steps',
      });
    });
    expect(spentMs).toBeLessThan(LINEAR_MS);
  });

  it('a step that is named twice counts once', () => {
    const created = patterns.saga?.create(
      input('saga', '{"orders":{"2":[1,0,1,1]},"concurrent":true}', 3),
      DEFAULTS,
      { timeMs: 1, term: 1, submitted: true },
    );
    expect(created?.definition.orders).toEqual(new Map([[2, [1, 0]]]));
  });
});

describe('base64 in the data of a workflow', () => {
  it('is taken exactly where atob takes it, and gives the same bytes', () => {
    const byAtob = (text: string): Uint8Array | undefined => {
      try {
        return Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
      } catch {
        return undefined;
      }
    };
    const odd = fc.string({
      unit: fc.constantFrom(...Array.from('AZaz09+/= \n\t-_é')),
      maxLength: 12,
    });
    const whole = fc
      .uint8Array({ maxLength: 40 })
      .map((bytes) => btoa(String.fromCharCode(...bytes)));
    fc.assert(
      fc.property(fc.oneof(odd, whole), (text) => {
        const bytes = byAtob(text);
        expect(isBase64(text)).toBe(bytes !== undefined);
        if (bytes !== undefined) expect(bytesOfBase64(text)).toEqual(bytes);
      }),
      { numRuns: 5_000 },
    );
  });

  it('some megabytes take milliseconds, and are decoded for a call alone', () => {
    const bytes = new Uint8Array(3_000_000).fill(7);
    const customData = JSON.stringify({ name: 'buy', data: Buffer.from(bytes).toString('base64') });
    const workflow = patterns.dtmWorkflow;
    const at = { timeMs: 1, term: 1, submitted: false };
    const given = input('workflow', customData);
    expect(workflow?.validate(given)).toBeUndefined();
    const created = workflow?.create(given, DEFAULTS, at);
    if (created === undefined) throw new Error('no workflow');
    const call = workflow?.callOf?.(created, 0);
    expect(call?.op).toBe('buy');
    expect(Buffer.from(bytes).equals(call?.payload ?? new Uint8Array())).toBe(true);
    // The same bytes for every attempt: what a caller prepares of them serves again.
    expect(workflow?.callOf?.(created, 0).payload).toBe(call?.payload);
  });
});
