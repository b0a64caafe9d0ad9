// How much of the protocol an SDK implements (README.md, "Tiers").

import type { Definition, Statement } from '../language.ts';

export type Tier = 'full' | 'basic' | 'thin';

/** A case needs something that the basic tier leaves out. */
export class BeyondTierError extends Error {
  constructor(feature: string) {
    super(`the case needs ${feature}, so list it in cases/basic.ts`);
  }
}

const LEFT_OUT: Partial<Record<Statement['do'], string>> = {
  child: 'children',
  fanOut: 'fan-outs',
  select: 'races',
  progress: 'progress',
};

function withNested(statements: readonly Statement[] = []): Statement[] {
  return statements.flatMap((one) => {
    if (one.do === 'try') return withNested([...one.body, ...one.finally]);
    if (one.do === 'if' || one.do === 'patched') return [one.yes, one.no].flatMap(withNested);
    return [one];
  });
}

/** @throws BeyondTierError */
export function checkBasic(workflows: readonly Definition[]): void {
  for (const statement of withNested(workflows.flatMap(({ body }) => body))) {
    const feature = LEFT_OUT[statement.do];
    if (feature !== undefined) throw new BeyondTierError(feature);
  }
}
