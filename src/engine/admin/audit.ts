// The audit log: who did what, when and from where, and how things were before and after.
//
// Invariants
//   AU1. A state change and its audit record are written by the same command. So a leader's crash
//        cannot leave one without the other.
//   AU2. The hash of a record covers all its other fields, and with them the hash of the record
//        before it.

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { Actor, AdminOutcome, AuditEvent } from '../commands/index.ts';
import type { AdminContext } from '../execution/index.ts';
import { Journal } from '../state/index.ts';
import { truncateText } from '../transaction/index.ts';
import { adminCommand } from './command.ts';

export interface AuditRecord {
  readonly seq: number;
  readonly timeMs: number;
  /** The index of the entry in the Raft log. */
  readonly index: number;
  /** The node at which the request arrived. */
  readonly nodeId: number;
  readonly actor: Pick<Actor, 'method' | 'name' | 'roles' | 'address'>;
  readonly action: string;
  readonly subject: string;
  readonly reason: string;
  readonly outcome: NonNullable<AuditEvent['outcome']> | 'done';
  readonly before: unknown;
  readonly after: unknown;
  /** Empty in the first record. */
  readonly previousHash: string;
  readonly hash: string;
}

export const AUDIT_LOG = new Journal<AuditRecord>('audit', 250_000);

const TEXT_BYTES_MAX = 1_024;
const VALUE_BYTES_MAX = 8_192;

export function audit(context: AdminContext, auditEvent: AuditEvent): AuditRecord {
  const { state, timeMs, index, opId, actor } = context;
  const { method, roles, address } = actor;
  return AUDIT_LOG.append(state, (seq) => {
    const fields = {
      seq,
      timeMs: Math.floor(timeMs),
      index,
      nodeId: opId.nodeId,
      actor: { method, name: truncateText(actor.name, TEXT_BYTES_MAX), roles, address },
      action: auditEvent.action,
      subject: truncateText(auditEvent.subject, TEXT_BYTES_MAX),
      reason: truncateText(context.reason, TEXT_BYTES_MAX),
      outcome: auditEvent.outcome ?? 'done',
      before: bounded(auditEvent.before),
      after: bounded(auditEvent.after),
      previousHash: AUDIT_LOG.get(state, seq - 1)?.hash ?? '',
    } as const;
    return { ...fields, hash: bytesToHex(sha256(utf8ToBytes(canonicalJson(fields)))) };
  });
}

/** Audits an event outside the state, such as a login, a backup or a membership change. */
export const recordNote = adminCommand({
  name: 'note',
  needs: null,
  run(_context: AdminContext, auditEvent: AuditEvent): AdminOutcome<null> {
    return { kind: 'done', result: null, auditEvent };
  },
});

/** The value after a JSON round trip. A value that is too long becomes its truncated JSON text. */
function bounded(value: unknown): unknown {
  const text = JSON.stringify(value ?? null);
  const kept = truncateText(text, VALUE_BYTES_MAX);
  return kept === text ? JSON.parse(text) : kept;
}

/** Canonical JSON (RFC 8785), so that any tool can verify a hash. */
export function canonicalJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join()}]`;
  const members = Object.entries(value)
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([key, member]) => `${JSON.stringify(key)}:${canonicalJson(member)}`);
  return `{${members.join()}}`;
}
