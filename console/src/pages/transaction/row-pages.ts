// Joins the pages of one transaction's rows.

import type { Detail } from './model.ts';

const RESTARTS_MAX = 5;

/** A continue-as-new replaces the rows, so pages of different runs are never joined. */
export async function withAllRows(read: (fromRow: number) => Promise<Detail>): Promise<Detail> {
  for (let restarts = 0; restarts <= RESTARTS_MAX; restarts += 1) {
    let whole = await read(0);
    while (whole.nextRow !== null) {
      const { run, rows, nextRow, awaitedChildren: more } = await read(whole.nextRow);
      if (run !== whole.run) break;
      const awaitedChildren = more
        ? [...(whole.awaitedChildren ?? []), ...more]
        : whole.awaitedChildren;
      whole = { ...whole, rows: [...whole.rows, ...rows], nextRow, awaitedChildren };
    }
    if (whole.nextRow === null) return whole;
  }
  throw new Error('the workflow continues as new faster than its rows can be read');
}
