// What every fake payment provider is: idempotency keys, no barrier, and a record of the money that has really moved.
// It has no clock, randomness or I/O, and imports nothing from src/. A subclass adds an API and its faults.
//
// It does whatever a new key asks for, so a second charge, or a refund without a charge, shows in the balance.

/** What an operation does to the money of its order while it stands as succeeded. */
const EFFECTS = {
  charge: { paid: 1, held: 0 },
  transfer: { paid: 1, held: 0 },
  refund: { paid: -1, held: 0 },
  authorization: { paid: 0, held: 1 },
  capture: { paid: 1, held: -1 },
  release: { paid: 0, held: -1 },
} as const;

export interface Operation {
  readonly id: string;
  readonly order: string;
  readonly cents: number;
  /** Of a transfer. */
  readonly receiver?: string;
  kind: keyof typeof EFFECTS;
  /** A provider that decides late changes it, even from `succeeded` to `failed`. */
  status: 'pending' | 'succeeded' | 'failed' | 'canceled';
}

export interface KeyRecord<Reply> {
  readonly request: string;
  /** The provider then forgets the key. The record stays, for lookups and operators. */
  untilMs: number;
  /** Undefined while the work goes on. */
  reply?: Reply;
}

export class PaymentProvider<Reply> {
  readonly operations: Operation[] = [];
  /** Requests that no correct caller sends. */
  readonly misuses: string[] = [];
  protected readonly keys = new Map<string, KeyRecord<Reply>>();
  protected readonly repeats = { inUse: 0, replayed: 0 };
  readonly #rejection: (status: number, why: string) => Reply;

  constructor(rejection: (status: number, why: string) => Reply) {
    this.#rejection = rejection;
  }

  /** No request is being worked on. */
  get isIdle(): boolean {
    return [...this.keys.values()].every(({ reply }) => reply !== undefined);
  }

  recordOf(key: string): Readonly<KeyRecord<Reply>> | undefined {
    return this.keys.get(key);
  }

  /** `paid`: payments less refunds. `held`: authorizations that are neither captured nor released. */
  balanceOf(order: string, money: 'paid' | 'held' = 'paid'): number {
    return this.operations
      .filter((one) => one.order === order && one.status === 'succeeded')
      .reduce((sum, { kind, cents }) => sum + EFFECTS[kind][money] * cents, 0);
  }

  protected find(id: unknown): Operation | undefined {
    return this.operations.findLast((one) => one.id === id);
  }

  /** By default it has succeeded, and moves one cent, so that a balance counts payments. */
  protected add(kind: Operation['kind'], order: string, more: Partial<Operation> = {}): Operation {
    const id = `id_${this.operations.length + 1}`;
    const operation: Operation = { id, kind, order, cents: 1, status: 'succeeded', ...more };
    this.operations.push(operation);
    return operation;
  }

  /** Either the reply to a request that must not be worked on, or the function that stores the reply of the work. */
  protected claim(
    key: unknown,
    request: string,
    { nowMs, keptMs } = { nowMs: 0, keptMs: Number.POSITIVE_INFINITY },
  ): { readonly reply: Reply } | { readonly finish: (reply: Reply) => Reply } {
    if (typeof key !== 'string') return { reply: this.misuse(`no key for ${request}`) };
    const known = this.keys.get(key);
    if (known !== undefined && known.request !== request)
      return { reply: this.misuse(`one key for ${known.request} and ${request}`) };
    if (known !== undefined && nowMs < known.untilMs) {
      this.repeats[known.reply === undefined ? 'inUse' : 'replayed'] += 1;
      return { reply: known.reply ?? this.#rejection(409, 'idempotency_key_in_use') };
    }
    const record: KeyRecord<Reply> = { request, untilMs: nowMs + keptMs };
    this.keys.set(key, record);
    return { finish: (reply) => (record.reply = reply) };
  }

  protected misuse(what: string): Reply {
    this.misuses.push(what);
    return this.#rejection(400, 'misuse');
  }
}
