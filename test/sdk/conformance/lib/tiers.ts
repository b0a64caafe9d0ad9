// How much of the protocol an SDK implements (README.md, "Tiers").

export type Tier = 'full' | 'basic' | 'thin';

/** A case needs something that the basic tier leaves out. */
export class BeyondTierError extends Error {
  constructor(feature: string) {
    super(`the case needs ${feature}, so list it in cases/basic.ts`);
  }
}
