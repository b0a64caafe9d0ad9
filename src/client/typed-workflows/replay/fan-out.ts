// `flow.fanOut`: runs the slices of its items (steps/slices.ts) as a sliding window. Pure.
//
// Invariants
//   FO1. A slice begins when all earlier ones have ended or stalled, and gets only the slots that
//        their stragglers do not hold.
//   FO2. The function sees only the end of the whole fan-out. So the moment at which a slice begins
//        need not be replayed, and a worker that runs one slice at a time can take over.

import { failureIn, NondeterminismError } from '../../core/errors.ts';
import { checkName, type FanOutOptions, type Workflow } from '../definition.ts';
import { reasonOf } from '../errors.ts';
import { itemsOf, resultsOfSlice, type Slice, sliceStep, slicesOf } from '../steps/slices.ts';
import type { Step } from '../steps/steps.ts';
import { canonical } from '../wire.ts';
import { changedFanOutMessage, hasOtherContent } from './changes.ts';
import { checkChildInput } from './child-inputs.ts';
import type { FlowHost } from './host.ts';

export function fanOut(
  host: FlowHost,
  name: string,
  child: Workflow,
  rawItems: readonly unknown[],
  options: FanOutOptions,
): Promise<unknown[]> {
  return new Promise((resolve) => {
    const slices = host.guarded(name, (): readonly Slice[] => {
      checkName(name, 'its name');
      const items = itemsOf(child, rawItems);
      // Validate all items before the first child starts.
      if (host.recorded(`${name}:0`) === undefined)
        for (const [at, item] of items.entries())
          checkChildInput(host, child, { input: rawItems[at], json: item }, `item ${at}`);
      return slicesOf(child, items, rawItems, options);
    });
    new SliceWindow(host, name, slices, resolve).fill();
  });
}

class SliceWindow {
  readonly #host: FlowHost;
  readonly #name: string;
  readonly #slices: readonly Slice[];
  readonly #resolve: (results: unknown[]) => void;
  readonly #open = new Set<string>();
  /** The step names of the slices that have ended, in that order. */
  readonly #ended: string[] = [];
  readonly #results: unknown[][] = [];
  #firstChanged: string | undefined;

  constructor(
    host: FlowHost,
    name: string,
    slices: readonly Slice[],
    resolve: (results: unknown[]) => void,
  ) {
    this.#host = host;
    this.#name = name;
    this.#slices = slices;
    this.#resolve = resolve;
  }

  /** Begins the slices that have room (FO1), or that are on record (FO2). */
  readonly fill = (): void => {
    for (;;) {
      const at = this.#ended.length + this.#open.size;
      const slice = this.#slices[at];
      if (slice === undefined) break;
      const name = `${this.#name}:${at}`;
      let free = slice.concurrency;
      for (const open of this.#open) free -= this.#host.stragglersOf(open) ?? slice.concurrency;
      if (free <= 0 && this.#host.recorded(name) === undefined) {
        this.#host.onStall(this.fill);
        return;
      }
      this.#begin(at, name, { ...slice, concurrency: Math.max(1, free) });
    }
    if (this.#open.size > 0) return;
    this.#host.noteSequence(`${this.#name}:0`, this.#ended);
    this.#resolve(this.#results.flat());
  };

  #begin(at: number, name: string, slice: Slice): void {
    this.#open.add(name);
    this.#host
      .requestStep(name, () => this.#stepOf(name, slice), at > 0)
      .then((values) => {
        this.#results[at] = resultsOfSlice(name, slice, values);
        this.#open.delete(name);
        this.#ended.push(name);
        this.fill();
      })
      // If the function could catch the failure, the other slices would remain in effect.
      .catch((error: unknown) => {
        const failure = failureIn(error);
        this.#host.end(
          failure === undefined
            ? { kind: 'broken', error }
            : { kind: 'failed', reason: reasonOf(failure), isEarly: true },
        );
      });
  }

  #stepOf(name: string, slice: Slice): Step {
    const host = this.#host;
    const row = host.recorded(name);
    const stepOf = (one: Slice): Step => sliceStep(host, name, one, this.#slices.length);
    let step = stepOf(slice);
    // A worker in Go records the items with sorted keys.
    if (row !== undefined && hasOtherContent(step, row))
      step = stepOf({ ...slice, items: (slice.items as string[]).map(canonical) });
    if (row === undefined && this.#firstChanged !== undefined)
      throw new NondeterminismError(host.gid, changedFanOutMessage(this.#firstChanged, name));
    if (row !== undefined && hasOtherContent(step, row)) this.#firstChanged ??= name;
    return step;
  }
}
