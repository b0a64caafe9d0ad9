// Stripe's bank debits and Adyen's payments, for the simulator and for real nodes. The provider decides late, rejects some
// payments, captures and refunds, fails some after their success, and repeats and reorders its webhooks.
//
// It follows: stripe/stripe-node (PaymentIntents, Refunds), and Adyen/adyen-openapi (CheckoutService-v72.json, Webhooks-v1.json).

import type { Prng } from '../../simulation/prng.ts';
import { type Operation, PaymentProvider } from '../payment-provider.ts';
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

interface Marks {
  /** The provider has rejected a refund, or has failed something after its success. */
  isTroubled: boolean;
  /** It was asked to cancel or to refund. */
  isRolledBack: boolean;
}

export interface Reply {
  readonly status: number;
  readonly body: object;
}

const NOT_FOUND: Reply = { status: 404, body: { error: { code: 'resource_missing' } } };

const INTENT_STATUSES: Readonly<Record<string, string>> = {
  pending: 'processing',
  failed: 'requires_payment_method',
};

/** As Stripe's object. */
function show(operation: Operation | undefined): Reply {
  if (operation === undefined) return NOT_FOUND;
  const { id, kind, status } = operation;
  return {
    status: 200,
    body: { id, status: kind === 'charge' ? (INTENT_STATUSES[status] ?? status) : status },
  };
}

export class LateProvider extends PaymentProvider<Reply> {
  /** Once true, it decides as before, but rejects no refund. */
  acceptsRefunds = false;
  readonly #ports: ProviderPorts;
  readonly #marks = new Map<string, Marks>();
  readonly #sent: SignedWebhook[] = [];
  #workCount = 0;

  constructor(ports: ProviderPorts) {
    super((status, code) => ({ status, body: { error: { code } } }));
    this.#ports = ports;
  }

  /** Everything is decided, and every webhook is accepted. */
  override get isIdle(): boolean {
    return this.#workCount === 0;
  }

  accountOf(order: string) {
    return {
      paid: this.balanceOf(order),
      held: this.balanceOf(order, 'held'),
      ...this.#marksOf(order),
    };
  }

  /** What its support tells an operator about a capture's key. */
  outcomeOf(key: string): { readonly outcome: string; readonly response?: string } {
    const body = this.recordOf(key)?.reply?.body as { pspReference: string } | undefined;
    if (body === undefined) return { outcome: 'not-done' };
    const { kind, status } = this.find(body.pspReference) ?? {};
    return kind === 'capture' && status === 'succeeded'
      ? { outcome: 'succeeded', response: JSON.stringify(body) }
      : { outcome: 'refused' };
  }

  resendWebhooks(): void {
    for (const webhook of this.#sent) this.#deliver(webhook);
  }

  /** A request without a key is a lookup. The requests of one key are not compared. */
  serve(path: string, key: string | undefined, body: string): Reply {
    if (key === undefined) return show(this.find(path.split('/').at(-1)));
    const claim = this.claim(key, '');
    return 'reply' in claim ? claim.reply : claim.finish(this.#execute(path, body));
  }

  #execute(path: string, body: string): Reply {
    const [, version, , id = '', action] = path.split('/');
    if (version === 'v72') {
      if (action === undefined)
        return this.#authorize((JSON.parse(body) as { reference: string }).reference);
      const { order } = this.find(id)!;
      const pspReference = action === 'captures' ? this.#capture(order) : this.#reverse(order);
      return { status: 201, body: { pspReference, status: 'received' } };
    }
    const fields = new URLSearchParams(body);
    if (action === 'cancel') return this.#cancel(this.find(id)!);
    if (path === '/v1/refunds') return this.#refund(this.find(fields.get('payment_intent'))!);
    return this.#debit(fields.get('description')!);
  }

  #marksOf(order: string): Marks {
    const marks = this.#marks.get(order) ?? { isTroubled: false, isRolledBack: false };
    this.#marks.set(order, marks);
    return marks;
  }

  #begin(kind: Operation['kind'], order: string): Operation {
    return this.add(kind, order, { id: `id_${this.operations.length}`, status: 'pending' });
  }

  #debit(order: string): Reply {
    const intent = this.#begin('charge', order);
    this.#decide('debit', order, 0.2, (isPaid) => {
      if (intent.status !== 'pending') return;
      intent.status = isPaid ? 'succeeded' : 'failed';
      // The lookup must do without it.
      if (this.#ports.random.chance(0.3)) return;
      this.#send(
        signedByStripe(`payment_intent.${isPaid ? 'succeeded' : 'payment_failed'}`, {
          id: intent.id,
          capture_method: 'automatic',
        }),
      );
    });
    return show(intent);
  }

  #cancel(intent: Operation): Reply {
    this.#marksOf(intent.order).isRolledBack = true;
    if (intent.status !== 'pending' || this.#ports.random.chance(0.5))
      return {
        status: 400,
        body: { error: { type: 'invalid_request_error', code: 'payment_intent_unexpected_state' } },
      };
    intent.status = 'canceled';
    this.#ports.note('debit.cancelled', intent.order);
    this.#send(signedByStripe('payment_intent.canceled', { id: intent.id }));
    return show(intent);
  }

  /** Unlike Stripe, it pays a refund that it should reject, so that the books show it. */
  #refund({ order }: Operation): Reply {
    const [refund, marks] = [this.#begin('refund', order), this.#marksOf(order)];
    marks.isRolledBack = true;
    const report = (isPaid: boolean): void => {
      refund.status = isPaid ? 'succeeded' : 'failed';
      marks.isTroubled ||= !isPaid;
      this.#send(signedByStripe('refund.updated', { id: refund.id, status: refund.status }));
    };
    this.#decide('refund', order, this.acceptsRefunds ? 0 : 0.25, (isPaid) => {
      report(isPaid);
      if (isPaid) this.#failLater(order, () => report(false));
    });
    return show(refund);
  }

  #authorize(order: string): Reply {
    const authorization = this.#begin('authorization', order);
    const { id } = authorization;
    const isAtOnce = this.#ports.random.chance(0.6);
    const report = (isHeld: boolean): void => {
      authorization.status = isHeld ? 'succeeded' : 'failed';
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
    const capture = this.#begin('capture', order);
    const { id } = capture;
    this.#decide('capture', order, 0.3, (isPaid) => {
      this.#send(signedByAdyen('CAPTURE', id, isPaid));
      capture.status = isPaid ? 'succeeded' : 'failed';
      if (!isPaid) return;
      this.#failLater(order, () => {
        capture.status = 'failed';
        this.#send(signedByAdyen('CAPTURE_FAILED', id));
      });
    });
    return id;
  }

  #reverse(order: string): string {
    const [reversal, marks] = [this.#begin('release', order), this.#marksOf(order)];
    marks.isRolledBack = true;
    this.#decide('reversal', order, this.acceptsRefunds ? 0 : 0.25, (isDone) => {
      marks.isTroubled ||= !isDone;
      if (this.balanceOf(order) > 0) reversal.kind = 'refund';
      reversal.status = isDone ? 'succeeded' : 'failed';
      this.#send(signedByAdyen('CANCEL_OR_REFUND', reversal.id, isDone));
    });
    return reversal.id;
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
      this.#marksOf(order).isTroubled = true;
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
