// Stripe's bank debits and Adyen's payments, for the simulator and for real nodes. The provider decides late, rejects some
// payments, captures and refunds, fails some after their success, and repeats and reorders its webhooks.
//
// It follows: stripe/stripe-node (PaymentIntents, Refunds), and Adyen/adyen-openapi (CheckoutService-v72.json, Webhooks-v1.json).

import type { Prng } from '../../simulation/prng.ts';
import { type SignedWebhook, signedByAdyen, signedByStripe } from './webhooks.ts';

export interface ProviderPorts {
  readonly random: Prng;
  /** The longest that a decision or a webhook takes. */
  readonly delayMsMax: number;
  sleep(delayMs: number): Promise<unknown>;
  spawn(work: () => Promise<unknown>): void;
  /** False: the application has not accepted it. */
  deliver(webhook: SignedWebhook): Promise<boolean>;
  note(event: string, order: string): void;
}

export interface Account {
  /** Payments less refunds. */
  paid: number;
  /** Authorizations that are neither captured nor released. */
  held: number;
  /** The provider has rejected a refund, or has failed something after its success. */
  isTroubled: boolean;
  /** It was asked to cancel or to refund. */
  isRolledBack: boolean;
}

export interface Reply {
  readonly status: number;
  readonly body: object;
}

interface Item {
  readonly id: string;
  readonly order: string;
  status: string;
}

const NOT_FOUND: Reply = { status: 404, body: { error: { code: 'resource_missing' } } };

export class LateProvider {
  /** Once true, it decides as before, but rejects no refund. */
  acceptsRefunds = false;
  readonly #ports: ProviderPorts;
  readonly #accounts = new Map<string, Account>();
  readonly #items = new Map<string, Item>();
  readonly #replies = new Map<string, Reply>();
  readonly #sent: SignedWebhook[] = [];
  #workCount = 0;

  constructor(ports: ProviderPorts) {
    this.#ports = ports;
  }

  /** Everything is decided, and every webhook is accepted. */
  get isIdle(): boolean {
    return this.#workCount === 0;
  }

  accountOf(order: string): Account {
    const account = this.#accounts.get(order) ?? {
      paid: 0,
      held: 0,
      isTroubled: false,
      isRolledBack: false,
    };
    this.#accounts.set(order, account);
    return account;
  }

  /** What its support tells an operator about a capture's key. */
  outcomeOf(key: string): { readonly outcome: string; readonly response?: string } {
    const body = this.#replies.get(key)?.body as { pspReference: string } | undefined;
    if (body === undefined) return { outcome: 'not-done' };
    const isCaptured = this.#items.get(body.pspReference)?.status === 'captured';
    return isCaptured
      ? { outcome: 'succeeded', response: JSON.stringify(body) }
      : { outcome: 'refused' };
  }

  resendWebhooks(): void {
    for (const webhook of this.#sent) this.#deliver(webhook);
  }

  /** A request without a key is a lookup. */
  serve(path: string, key: string | undefined, body: string): Reply {
    if (key === undefined) return this.#show(this.#items.get(path.split('/').at(-1)!));
    const reply = this.#replies.get(key) ?? this.#execute(path, body);
    this.#replies.set(key, reply);
    return reply;
  }

  #execute(path: string, body: string): Reply {
    const [, version, , id = '', action] = path.split('/');
    if (version === 'v72') {
      if (action === undefined)
        return this.#authorize((JSON.parse(body) as { reference: string }).reference);
      const { order } = this.#items.get(id)!;
      const pspReference = action === 'captures' ? this.#capture(order) : this.#reverse(order);
      return { status: 201, body: { pspReference, status: 'received' } };
    }
    const fields = new URLSearchParams(body);
    if (action === 'cancel') return this.#cancel(this.#items.get(id)!);
    if (path === '/v1/refunds')
      return this.#refund(this.#items.get(fields.get('payment_intent')!)!);
    return this.#debit(fields.get('description')!);
  }

  #show(item: Item | undefined): Reply {
    return item === undefined
      ? NOT_FOUND
      : { status: 200, body: { id: item.id, status: item.status } };
  }

  #add(order: string, status: string): Item {
    const item = { id: `id_${this.#items.size}`, order, status };
    this.#items.set(item.id, item);
    return item;
  }

  #debit(order: string): Reply {
    const intent = this.#add(order, 'processing');
    this.#decide('debit', order, 0.2, (isPaid) => {
      if (intent.status !== 'processing') return;
      intent.status = isPaid ? 'succeeded' : 'requires_payment_method';
      this.accountOf(order).paid += Number(isPaid);
      // The lookup must do without it.
      if (this.#ports.random.chance(0.3)) return;
      this.#send(
        signedByStripe(`payment_intent.${isPaid ? 'succeeded' : 'payment_failed'}`, {
          id: intent.id,
          capture_method: 'automatic',
        }),
      );
    });
    return this.#show(intent);
  }

  #cancel(intent: Item): Reply {
    this.accountOf(intent.order).isRolledBack = true;
    if (intent.status !== 'processing' || this.#ports.random.chance(0.5))
      return {
        status: 400,
        body: { error: { type: 'invalid_request_error', code: 'payment_intent_unexpected_state' } },
      };
    intent.status = 'canceled';
    this.#ports.note('debit.cancelled', intent.order);
    this.#send(signedByStripe('payment_intent.canceled', { id: intent.id }));
    return this.#show(intent);
  }

  /** Unlike Stripe, it pays a refund that it should reject, so that the books show it. */
  #refund({ order }: Item): Reply {
    const [refund, account] = [this.#add(order, 'pending'), this.accountOf(order)];
    account.isRolledBack = true;
    const report = (isPaid: boolean): void => {
      refund.status = isPaid ? 'succeeded' : 'failed';
      account.isTroubled ||= !isPaid;
      this.#send(signedByStripe('refund.updated', { id: refund.id, status: refund.status }));
    };
    this.#decide('refund', order, this.acceptsRefunds ? 0 : 0.25, (isPaid) => {
      report(isPaid);
      if (!isPaid) return;
      account.paid -= 1;
      this.#failLater(order, () => {
        account.paid += 1;
        report(false);
      });
    });
    return this.#show(refund);
  }

  #authorize(order: string): Reply {
    const { id } = this.#add(order, '');
    const isAtOnce = this.#ports.random.chance(0.6);
    const report = (isHeld: boolean): void => {
      this.accountOf(order).held += Number(isHeld);
      this.#send(signedByAdyen('AUTHORISATION', id, isHeld));
    };
    if (isAtOnce) report(true);
    else this.#decide('authorization', order, 0.2, report);
    return {
      status: 200,
      body: { pspReference: id, resultCode: isAtOnce ? 'Authorised' : 'Pending' },
    };
  }

  #capture(order: string): string {
    const [capture, account] = [this.#add(order, ''), this.accountOf(order)];
    const { id } = capture;
    this.#decide('capture', order, 0.3, (isPaid) => {
      this.#send(signedByAdyen('CAPTURE', id, isPaid));
      if (!isPaid) return;
      capture.status = 'captured';
      account.held -= 1;
      account.paid += 1;
      this.#failLater(order, () => {
        capture.status = 'failed';
        account.paid -= 1;
        account.held += 1;
        this.#send(signedByAdyen('CAPTURE_FAILED', id));
      });
    });
    return id;
  }

  #reverse(order: string): string {
    const [{ id }, account] = [this.#add(order, ''), this.accountOf(order)];
    account.isRolledBack = true;
    this.#decide('reversal', order, this.acceptsRefunds ? 0 : 0.25, (isDone) => {
      account.isTroubled ||= !isDone;
      if (isDone) account[account.paid > 0 ? 'paid' : 'held'] -= 1;
      this.#send(signedByAdyen('CANCEL_OR_REFUND', id, isDone));
    });
    return id;
  }

  #decide(
    what: string,
    order: string,
    rejectionRate: number,
    apply: (isAccepted: boolean) => void,
  ): void {
    this.#later(() => {
      const isAccepted = !this.#ports.random.chance(rejectionRate);
      this.#ports.note(`${what}.${isAccepted ? 'accepted' : 'rejected'}`, order);
      apply(isAccepted);
    });
  }

  #failLater(order: string, fail: () => void): void {
    if (this.acceptsRefunds || this.#ports.random.chance(0.8)) return;
    this.#later(() => {
      this.#ports.note('failedLater', order);
      this.accountOf(order).isTroubled = true;
      fail();
    });
  }

  #send(webhook: SignedWebhook): void {
    this.#sent.push(webhook);
    do this.#deliver(webhook);
    while (this.#ports.random.chance(0.3));
  }

  #deliver(webhook: SignedWebhook): void {
    this.#later(async () => {
      if (!(await this.#ports.deliver(webhook))) this.#deliver(webhook);
    });
  }

  /** Without a delay, a webhook overtakes the response. */
  #later(work: () => unknown): void {
    const { random, delayMsMax } = this.#ports;
    this.#workCount += 1;
    this.#ports.spawn(async () => {
      await this.#ports.sleep(random.between(0, random.pick([1, delayMsMax, delayMsMax])));
      await work();
      this.#workCount -= 1;
    });
  }
}
