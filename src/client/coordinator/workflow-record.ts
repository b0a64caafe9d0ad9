// Parses the HTTP response of prepareWorkflow. Pure.
//
// Source: docs/internals/protocol.md §1.4 (the Go client reads these fields alone, and ignores all others).

import { statedOutcome } from '../core/errors.ts';
import type { WorkflowProgress, WorkflowRecord } from './coordinator.ts';

function textOf(object: object, key: string): string {
  const value = (object as Readonly<Record<string, unknown>>)[key];
  return typeof value === 'string' ? value : '';
}

function bytesOf(object: object, key: string): Uint8Array {
  return Buffer.from(textOf(object, key), 'base64');
}

function progressOf(value: unknown): WorkflowProgress[] {
  if (typeof value !== 'object' || value === null) return [];
  return [
    {
      branchId: textOf(value, 'branch_id'),
      op: textOf(value, 'op'),
      status: textOf(value, 'status'),
      data: bytesOf(value, 'bin_data'),
    },
  ];
}

function leaseOf(value: unknown): WorkflowRecord['lease'] {
  if (typeof value !== 'object' || value === null || !('duration_ms' in value)) return undefined;
  return { run: textOf(value, 'run'), durationMs: Number(value.duration_ms) };
}

/** Undefined if the response has no transaction. */
export function parseWorkflowRecord(
  reply: Readonly<Record<string, unknown>>,
): WorkflowRecord | undefined {
  const { transaction, progresses, lease } = reply;
  if (typeof transaction !== 'object' || transaction === null) return undefined;
  return {
    status: textOf(transaction, 'status'),
    rollbackReason: textOf(transaction, 'rollback_reason'),
    outcome: statedOutcome(textOf(transaction, 'outcome')),
    result: bytesOf(transaction, 'result'),
    transactionType: textOf(transaction, 'trans_type'),
    customData: textOf(transaction, 'custom_data'),
    progresses: Array.isArray(progresses) ? progresses.flatMap(progressOf) : [],
    lease: leaseOf(lease),
  };
}
