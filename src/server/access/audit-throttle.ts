// Audits what clients can cause at will: denials, logins, looks at payloads, and changes without
// credentials.
//
// The audit log drops its oldest records, so a flood of these events could evict the record of a
// change. So each kind has its own rate limit, of which one client can use only a part. Events
// beyond it are counted in the next record of their kind.

import { networkOf } from '../../base/ip.ts';
import type { Logger } from '../../base/ports.ts';
import { Buckets } from '../../base/token-buckets.ts';
import type { Actor, AuditEvent } from '../../engine/machine/index.ts';

export interface Sighting {
  readonly action: 'access.deny' | 'audit.omit' | 'login.begin' | 'login.end' | 'payload.read';
  readonly subject: string;
  /** Of a denial. */
  readonly code?: string;
}

interface AuditThrottlePorts {
  /** Resolves to whether it is in the audit log. */
  readonly record: (actor: Actor, auditEvent: AuditEvent) => Promise<boolean>;
  readonly nowMs: () => number;
  readonly logger: Logger;
}

const PERIOD_MS = 12 * 3_600_000;

export class AuditThrottle {
  readonly #ports: AuditThrottlePorts;
  readonly #repeats = new Buckets(1, 60_000);
  readonly #ofClients = new Buckets(60, PERIOD_MS);
  readonly #ofKinds = new Buckets(240, PERIOD_MS);
  readonly #reveals = new Buckets(1_000, PERIOD_MS);
  readonly #lines = new Buckets(60, 60_000);
  readonly #omitted = new Map<string, number>();

  constructor(ports: AuditThrottlePorts) {
    this.#ports = ports;
  }

  /** The record is not awaited, so that a node without a quorum still responds. */
  saw(actor: Actor, { action, subject, code }: Sighting): void {
    const nowMs = this.#ports.nowMs();
    const { method, name, address } = actor;
    const isStranger = actor.roles.length === 0;
    const kind = isStranger && action === 'access.deny' ? 'stranger' : action;
    const client = `${kind} ${isStranger ? networkOf(address) : `${method} ${name}`}`;
    const isNew = this.#repeats.take(`${client} ${address} ${code ?? ''} ${subject}`, nowMs) === 0;
    if (isNew && this.#lines.take(kind, nowMs) === 0) {
      this.#ports.logger.info(
        { type: action, actor: name, address, subject, code },
        'an access was audited',
      );
    }
    if (!isNew || this.#ofClients.take(client, nowMs) > 0 || this.#ofKinds.take(kind, nowMs) > 0) {
      this.#omit(kind, 1);
      return;
    }
    const omitted = this.#omitted.get(kind) ?? 0;
    this.#omitted.delete(kind);
    const outcome = action === 'access.deny' ? ({ outcome: 'denied' } as const) : {};
    void this.#ports
      .record(actor, { action, subject, after: { code, omitted }, ...outcome })
      .catch(() => false)
      .then((isRecorded) => {
        if (!isRecorded) this.#omit(kind, omitted + 1);
      });
  }

  /**
   * On /v1 every payload read is audited, so the reads themselves are rate-limited. Returns 0, or
   * how long to wait.
   */
  takeReveal(): number {
    return this.#reveals.take('', this.#ports.nowMs());
  }

  /**
   * Whether a change without credentials gets its own record. If not, it is only counted, because
   * dtm would not refuse it.
   */
  takeRecord(actor: Actor, operation: string): boolean {
    if (this.#ofKinds.take(operation, this.#ports.nowMs()) === 0) return true;
    this.saw(actor, { action: 'audit.omit', subject: operation });
    return false;
  }

  #omit(kind: string, count: number): void {
    this.#omitted.set(kind, (this.#omitted.get(kind) ?? 0) + count);
  }
}
