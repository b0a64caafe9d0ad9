// Reads a plain state. Like a store, it fixes a page at the moment of the request.

import type { StateReader } from '../../../../src/engine/state/index.ts';
import type { MemoryState } from '../machine/fixtures.ts';

export function readerOf(state: MemoryState): StateReader {
  return {
    get: async (key) => state.get(key),
    range: async ({ gte, lt, limit, reverse }) => {
      const keys = state.keys({ gte, lt });
      const page = (reverse === true ? keys.toReversed() : keys).slice(0, limit);
      return page.map((key) => [key, state.get(key)!]);
    },
  };
}
