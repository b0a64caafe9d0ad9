// The payment provider as a behaviour of a participant.

import { PaymentProvider } from '../../../support/payment-provider.ts';
import { RESET, type Reply } from './http.ts';
import { type Behaviour, type Call, json } from './participants.ts';

export class Provider extends PaymentProvider<Reply> {
  constructor() {
    super((status, error) => json({ error }, status));
  }

  /** The names of the calls that have moved money. The nth has the id `id_n`. */
  get effects(): readonly string[] {
    return this.operations.map(({ kind }) => kind);
  }

  /** A call without a key is new work each time. */
  readonly serve = ({ name, method, target, text, headers }: Call): Reply => {
    const work = () => json({ id: this.add(name === 'refund' ? name : 'charge', '').id });
    const key = headers['idempotency-key'];
    if (key === undefined) return work();
    const claim = this.claim(key, `${method} ${target} ${text}`);
    return 'reply' in claim ? claim.reply : claim.finish(work());
  };

  /** Does the work, and then behaves like `instead`. */
  losing(instead: Behaviour = RESET): Behaviour {
    return (call) => {
      this.serve(call);
      return typeof instead === 'function' ? instead(call) : instead;
    };
  }
}
