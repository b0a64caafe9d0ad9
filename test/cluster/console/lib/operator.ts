// Counts what a person has to do on a page. The seconds are those of a script, which needs no time to read.

import type { Locator } from 'playwright-core';

/** So many orders are stuck in the incident of docs/reference/console.md. */
export const STUCK_ORDERS = 412;

export class Operator {
  readonly reached: Record<string, { readonly clicks: number; readonly seconds: number }> = {};
  readonly #startedMs = performance.now();
  #clicks = 0;

  async click(...controls: readonly Locator[]): Promise<void> {
    for (const control of controls) {
      await control.click();
      this.#clicks += 1;
    }
  }

  /** Notes the clicks and the seconds since the beginning. */
  has(goal: string): void {
    const seconds = Math.round((performance.now() - this.#startedMs) / 100) / 10;
    this.reached[goal] = { clicks: this.#clicks, seconds };
  }
}
