// What a mutant is: a name, and the text of the program that it changes.

import type { Level } from '../run-result.ts';

export interface Edit {
  /** Below src/. */
  readonly file: string;
  /** Stands there exactly once. */
  readonly replace: string;
  readonly by: string;
}

/** Another text of the program, for some runs. */
export interface Variation {
  readonly name: string;
  readonly edits: readonly Edit[];
}

/** A mutant that the simulator must find. */
export interface Mutant extends Variation {
  readonly level: Level;
  /** What is wrong then. */
  readonly what: string;
  /** Where the search for it begins. `npm run sim:search` caches the seed that finds it here. */
  readonly knownSeed: number;
}
