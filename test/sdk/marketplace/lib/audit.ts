// Compares Stripe's books with the wallets, and with what the API has told its callers.

import type { Operation } from '../../../support/payment-provider.ts';
import type { MockStripe } from './stripe.ts';
import { type Ended, SELLERS } from './traffic.ts';

const sum = (operations: readonly Operation[]): number =>
  operations.reduce((total, { cents }) => total + cents, 0);

/** For each seller, charges less refunds must equal the wallet plus transfers. */
export function wrongBalances(
  stripe: MockStripe,
  ends: readonly Ended[],
  wallets: ReadonlyMap<string, number>,
): readonly string[] {
  const sellerOf = new Map(ends.map(({ gid, amounts }) => [gid, amounts[0]?.seller]));
  return SELLERS.flatMap((seller) => {
    const isOwn = ({ order }: Operation): boolean => sellerOf.get(order) === seller;
    const earned =
      sum(stripe.all('charge').filter(isOwn)) - sum(stripe.all('refund').filter(isOwn));
    const paid = sum(stripe.all('transfer').filter(({ receiver }) => receiver === seller));
    const wallet = wallets.get(seller) ?? 0;
    if (wallet >= 0 && earned === wallet + paid) return [];
    return [`${seller} has earned ${earned}, but has ${wallet} and was paid ${paid}`];
  });
}

/** Money must have moved once if the API says so, and otherwise not at all. */
export function wrongReports(stripe: MockStripe, ends: readonly Ended[]): readonly string[] {
  return ends.flatMap((end) => {
    const { kind, gidsAtStripe, amounts, status, effects = [], result, cancellation } = end;
    const moved = gidsAtStripe.map((gid) => stripe.balanceOf(gid));
    const isPaid = moved.map((cents) => cents > 0);
    const hasMoved = isPaid.includes(true);
    const isRight = [
      moved.every((cents, at) => cents === 0 || cents === amounts[at]?.cents),
      kind === 'batch' && status === 'succeed'
        ? String(result) === String(isPaid.map((paid) => (paid ? 'paid' : 'none')))
        : hasMoved === (status === 'succeed' || effects.length > 0),
      // All or nothing: no workflow ends between its payment and its last step.
      effects.length === 0,
      cancellation !== (status === 'succeed' ? 'accepted' : 'too_late'),
    ];
    return isRight.includes(false) ? [JSON.stringify({ ...end, moved })] : [];
  });
}
