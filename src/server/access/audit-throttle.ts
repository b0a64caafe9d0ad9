// Rate-limits the audit records that clients can cause at will (denials, logins, payload reads,
// anonymous changes), because a flood could evict the record of a change. Each kind has its own
// limit, of which one client gets only a part, except for anonymous changes and payload reads on
// /v1. Omitted events are counted in a later record.

import { networkOf } from '../../base/ip.ts';
import type { Logger } from '../../base/ports.ts';
import { TokenBuckets } from '../../base/token-buckets.ts';
import type { Actor, AuditEvent } from '../../engine/commands/index.ts';

export interface AccessEvent {
  readonly action: 'access.deny' | 'audit.omit' | 'login.begin' | 'login.end' | 'payload.read';
  readonly subject: string;
  /** The error code of a denial. */
  readonly code?: string;
}

interface AuditThrottleDeps {
  /** Resolves to whether the event is in the audit log. */
  readonly record: (actor: Actor, auditEvent: AuditEvent) => Promise<boolean>;
  readonly nowMs: () => number;
  readonly logger: Logger;
}

const PERIOD_MS = 12 * 3_600_000;

export class AuditThrottle {
  readonly #deps: AuditThrottleDeps;
  readonly #repeats = new TokenBuckets(1, 60_000);
  readonly #perClient = new TokenBuckets(60, PERIOD_MS);
  readonly #perKind = new TokenBuckets(240, PERIOD_MS);
  readonly #payloadReads = new TokenBuckets(1_000, PERIOD_MS);
  readonly #logLines = new TokenBuckets(60, 60_000);
  readonly #omitted = new Map<string, number>();

  constructor(deps: AuditThrottleDeps) {
    this.#deps = deps;
  }

  /**
   * Audits the event unless it is over a rate limit. The write is not awaited, so that a node
   * without a quorum still responds.
   */
  audit(actor: Actor, { action, subject, code }: AccessEvent): void {
    const nowMs = this.#deps.nowMs();
    const { method, name, address } = actor;
    const hasNoRole = actor.roles.length === 0;
    // Denials of clients without any role are limited separately, as the kind `stranger`.
    const kind = hasNoRole && action === 'access.deny' ? 'stranger' : action;
    const client = `${kind} ${hasNoRole ? networkOf(address) : `${method} ${name}`}`;
    const isNew = this.#repeats.take(`${client} ${address} ${code ?? ''} ${subject}`, nowMs) === 0;
    if (isNew && this.#logLines.take(kind, nowMs) === 0) {
      this.#deps.logger.info(
        { type: action, actor: name, address, subject, code },
        'an access was audited',
      );
    }
    if (!isNew || this.#perClient.take(client, nowMs) > 0 || this.#perKind.take(kind, nowMs) > 0) {
      this.#omit(kind, 1);
      return;
    }
    const omitted = this.#omitted.get(kind) ?? 0;
    this.#omitted.delete(kind);
    const outcome = action === 'access.deny' ? ({ outcome: 'denied' } as const) : {};
    void this.#deps
      .record(actor, { action, subject, after: { code, omitted }, ...outcome })
      .catch(() => false)
      .then((isRecorded) => {
        if (!isRecorded) this.#omit(kind, omitted + 1);
      });
  }

  /**
   * Rate-limits payload reads on the /v1 admin API, because each one is audited. Returns the
   * milliseconds to wait, or 0 if the read is allowed.
   */
  takePayloadRead(): number {
    return this.#payloadReads.take('', this.#deps.nowMs());
  }

  /**
   * Whether an anonymous change gets an audit record. Over the limit it is only counted, and not
   * rejected, because dtm would accept it.
   */
  admitAnonymousRecord(actor: Actor, operation: string): boolean {
    if (this.#perKind.take(operation, this.#deps.nowMs()) === 0) return true;
    this.audit(actor, { action: 'audit.omit', subject: operation });
    return false;
  }

  #omit(kind: string, count: number): void {
    this.#omitted.set(kind, (this.#omitted.get(kind) ?? 0) + count);
  }
}
