// A fan-out of payouts, whose items are so large that two fill a slice.

import type { Definition, Statement } from '../language.ts';
import { type Behaviour, type Call, json } from './participants.ts';
import { returns, type Stage, variable, workflow } from './stage.ts';

type FanOut = Extract<Statement, { do: 'fanOut' }>;

const BALLAST = 'x'.repeat(50 * 1024);

export function payouts(sellers: readonly string[], more: Partial<FanOut> = {}): FanOut {
  const items = sellers.map((seller) => ({ seller, ballast: BALLAST }));
  return { do: 'fanOut', name: 'pay', workflow: 'payout', items, concurrency: 2, ...more };
}

export function sellerOf({ text }: Call): string {
  return (JSON.parse(text) as { seller: string }).seller;
}

/** The workflow of an item. Its service `transfer` returns the seller, unless `special` has that. */
export function payout(
  s: Stage,
  special: Readonly<Record<string, Behaviour>>,
  more: Partial<Definition> = {},
): Definition {
  s.services.on('transfer', (call) => {
    const behaviour = special[sellerOf(call)] ?? json(sellerOf(call));
    return typeof behaviour === 'function' ? behaviour(call) : behaviour;
  });
  const payload = { seller: variable('input.seller') };
  return workflow([s.call('transfer', { payload, result: true }), returns('transfer')], {
    ...more,
    name: 'payout',
  });
}
