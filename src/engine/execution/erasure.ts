// What an erased transaction leaves in the state: a tombstone and a marker (state/erasures.ts).

import { assertThat } from '../../raft/index.ts';
import {
  countErasures,
  encodeWatermark,
  gidBytes,
  historyRecordOf,
  type MutableState,
  markerKey,
} from '../state/index.ts';
import { type Transaction, withDetails } from '../transaction/index.ts';
import { writeErasedTombstone } from './gid-reuse.ts';
import { expiresMs } from './index-keys.ts';

export function writeErasure(state: MutableState, transaction: Transaction): void {
  const { gid } = transaction.definition;
  const expiryMs = expiresMs(
    withDetails(transaction, { keepsKey: undefined, awaitsAcknowledgement: undefined }),
  );
  assertThat(expiryMs !== undefined, 'only a finished transaction is erased');
  // A live copy may have another expiry than the record that it shadows.
  const recordMs = historyRecordOf(state, gid)?.expiresMs ?? 0;
  state.put(markerKey(gidBytes(gid)), encodeWatermark(Math.max(expiryMs, recordMs)));
  writeErasedTombstone(state, transaction);
  countErasures(state, 1);
}
