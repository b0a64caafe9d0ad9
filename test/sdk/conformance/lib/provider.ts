// A payment provider: it has idempotency keys, and no barrier.

import { RESET, type Reply } from './http.ts';
import { type Behaviour, type Call, json } from './participants.ts';

export class Provider {
  /** The names of the calls that have moved money. The nth has the id `id_n`. */
  readonly effects: string[] = [];
  readonly #stored = new Map<string, { readonly request: string; readonly reply: Reply }>();

  /** A call without a key is new work each time. */
  readonly serve = (call: Call): Reply => {
    const key = call.headers['idempotency-key'];
    const request = `${call.method} ${call.target} ${call.text}`;
    const stored = typeof key === 'string' ? this.#stored.get(key) : undefined;
    if (stored !== undefined)
      return stored.request === request
        ? stored.reply
        : json({ error: 'the key was used for another request' }, 400);
    const id = `id_${this.effects.length + 1}`;
    this.effects.push(call.name);
    const reply = json({ id });
    if (typeof key === 'string') this.#stored.set(key, { request, reply });
    return reply;
  };

  /** Does the work, and then behaves like `instead`. */
  losing(instead: Behaviour = RESET): Behaviour {
    return (call) => {
      this.serve(call);
      return typeof instead === 'function' ? instead(call) : instead;
    };
  }
}
