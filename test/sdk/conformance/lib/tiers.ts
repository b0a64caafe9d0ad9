// How much of the protocol an SDK implements (README.md, "Tiers").

export type Tier = 'full' | 'queue-only' | 'thin';

/** A case needs something that the queue-only tier leaves out. */
export class BeyondTierError extends Error {
  constructor(feature: string) {
    super(`the case needs ${feature}, so list it in cases/queue-only.ts`);
  }
}
