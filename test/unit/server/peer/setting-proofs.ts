// For settings.adapter.test.ts: the settings reach the peer port. What they do there is tried in secrets.test.ts and peer-binding.test.ts.

import { expect } from 'vitest';
import { trustOf } from '../../../../src/server/peer/index.ts';
import { configWith } from '../fakes.ts';

const SECRET = 's'.repeat(32);
const trustWith = (flags: Record<string, string>) => trustOf(configWith(flags));

export const PEER_PROOFS = {
  'cluster.secret': {
    shows: (path: string) => {
      expect(trustWith({ [path]: SECRET })).toMatchObject({
        secrets: [SECRET],
        isSecretOptional: false,
      });
      for (const wrong of ['short', [SECRET, SECRET, SECRET].join()]) {
        expect(() => trustWith({ [path]: wrong })).toThrow('cluster.secret must be');
      }
    },
  },
  'cluster.requireSecret': {
    shows: (path: string) => {
      expect(trustWith({ 'cluster.secret': SECRET, [path]: 'false' }).isSecretOptional).toBe(true);
    },
  },
  'peerTls.requireBinding': {
    shows: (path: string) => {
      expect(trustWith({ [path]: 'true' }).isBindingRequired).toBe(true);
      expect(trustWith({}).isBindingRequired).toBe(false);
    },
  },
};
