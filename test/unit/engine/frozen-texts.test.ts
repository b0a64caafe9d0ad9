// Released SDKs match these sentences, so this test may get new lines, but none may change.

import { expect, it } from 'vitest';
import { FROZEN } from '../../../src/engine/transaction/index.ts';

it('keeps every sentence that a released SDK matches', () => {
  const texts = Object.entries(FROZEN).map(([name, text]) => [
    name,
    typeof text === 'string' ? text : (text as (...words: unknown[]) => string)('A', 'B'),
  ]);
  expect(Object.fromEntries(texts)).toEqual({
    cannotPrepare: "current status 'A', cannot prepare.",
    cannotSubmit: "current status 'A', cannot sumbmit.",
    cannotAbort: "trans type: 'A' current status 'B', cannot abort.",
    unknownGid: 'no TransGlobal with gid: A found',
    actionFailed: 'url:A return failed: B',
    resultHint:
      'your http/grpc result should be specified as in:\nhttps://dtm.pub/summary/arch.html#http\nunkown result will be retried: ',
    effectsRemain: 'effects remain.',
    forceStopped: 'force stopped by A',
    expiredWithoutCallback: 'Expired: no callback URL',
    gidTaken: 'this gid belongs to another transaction',
    gidTakenDifference: 'its A differs. Nothing was done for this request',
    signalConflict: 'the signal A was sent before with',
    leaseNotHeld: 'this run does not hold the lease of the workflow',
    noSchedule: 'there is no schedule A',
    needsVersion: 'this needs cluster version A',
  });
  expect(FROZEN.gidTakenDifference('steps')).toMatch(/^its steps differ\. /);
});
