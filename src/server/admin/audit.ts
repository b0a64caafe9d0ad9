// Serves the audit log. Its hash chain is verified by whoever reads it, because a node cannot vouch
// for itself.

import { AUDIT_LOG, type AuditRecord } from '../../engine/admin/index.ts';
import { requestSlice } from '../http/pacing.ts';
import type { Handlers } from './call.ts';

/** A page ends after this many scanned records, or at `PAGE_LENGTH_MAX` characters. */
const SCANNED_MAX = 5_000;
const PAGE_LENGTH_MAX = 1_024 * 1_024;

export const auditHandlers = {
  'GET /v1/audit': ({ order, from, limit, actor, action = '', subject }, call) =>
    call.read(async (state) => {
      const { first, last } = AUDIT_LOG.bounds(state);
      const matches = (record: AuditRecord): boolean =>
        record.action.startsWith(action) &&
        (actor === undefined || record.actor.name === actor) &&
        (subject === undefined || record.subject === subject);
      const step = order === 'newest' ? -1 : 1;
      const start = step < 0 ? Math.min(from ?? last, last) : Math.max(from ?? first, first);
      const records: AuditRecord[] = [];
      const timeSlice = requestSlice();
      let length = 0;
      for (let seq = start; seq >= first && seq <= last; seq += step) {
        const isFull = records.length >= limit || length >= PAGE_LENGTH_MAX;
        if (isFull || Math.abs(seq - start) >= SCANNED_MAX)
          return { records, next: seq, first, last };
        await timeSlice.yieldIfOver();
        const record = AUDIT_LOG.get(call.replica.admin.state, seq);
        if (record === undefined || !matches(record)) continue;
        records.push(record);
        length += JSON.stringify(record).length;
      }
      return { records, next: null, first, last };
    }),
} satisfies Partial<Handlers>;
