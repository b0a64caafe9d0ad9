// What `MutableState.reindex` means for a state that is a plain map.

import { type Key, type MutableState, prefixesToWrite } from '../../src/engine/state/index.ts';

const NO_VALUE = new Uint8Array(0);

export function moveIndexKeys(
  state: Pick<MutableState, 'put' | 'delete'>,
  name: string,
  before: readonly string[],
  after: readonly string[],
): void {
  const keyOf = (prefix: string): Key => prefix + name;
  for (const prefix of prefixesToWrite(before))
    if (!after.includes(prefix)) state.delete(keyOf(prefix));
  for (const prefix of prefixesToWrite(after))
    if (!before.includes(prefix)) state.put(keyOf(prefix), NO_VALUE);
}
