// A machine that can be given the commands of the history.

import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import {
  expiryRange,
  gidOfExpiryKey,
  historyKey,
  stateKey,
} from '../../../../src/engine/state/index.ts';
import { Replica, result, sagaInput } from './fixtures.ts';

export class WithHistory extends Replica {
  give(name: string, input: unknown) {
    const request = { name, input: JSON.stringify(input), actor: CLUSTER_ACTOR, reason: '' };
    return this.operate({ kind: 'directive', ...request });
  }

  expire(untilMs: number): this {
    this.give('expireHistory', { untilMs });
    return this;
  }

  finish(gid: string, more = {}): void {
    this.submit(sagaInput(gid, 1, more));
    this.advance(gid, 'submitted', [result(1, 'success')], { to: 'succeed' });
  }

  /** An operator stops it, and then its action reports back. */
  finishWithLateResult(gid: string): void {
    this.submit(sagaInput(gid, 1));
    this.operate({ kind: 'forceStop', gid, by: 'operator', reason: 'test' });
    this.advance(gid, 'submitted', [result(1, 'success')]);
  }

  migrate(version?: number): void {
    const keys = this.state.keys(expiryRange(Number.POSITIVE_INFINITY));
    const candidates = keys.map((key) => [key, gidOfExpiryKey(key)]);
    this.give('migrateHistory', { candidates, version });
  }

  placeOf(gid: string): string {
    const has = (key: string, place: string) => (this.state.get(key) ? [place] : []);
    return [...has(stateKey(gid), 'live'), ...has(historyKey(gid), 'history')].join();
  }
}
