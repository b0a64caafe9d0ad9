// For test/unit/server/settings.adapter.test.ts: the two files reach the calls of a whole node.

import { expect, onTestFinished } from 'vitest';
import { generateKey } from '../../../../../src/shared/signature/keys.ts';
import { startCluster, until } from '../../real-nodes.ts';
import { folderWith, service } from './fixture.ts';

async function headersWith(setting: string, fileFor: (target: string) => object) {
  const { url, seen } = await service();
  const { path } = folderWith({ file: JSON.stringify(fileFor(url)) });
  const cluster = await startCluster([1], { [setting]: path('file') });
  onTestFinished(() => cluster.close());
  const steps = [{ action: `${url}/a`, compensate: '' }];
  await cluster.nodes[0]?.submit({ gid: 'g', trans_type: 'saga', steps, payloads: ['{}'] });
  await until(async () => seen.length > 0);
  return seen[0]?.headers;
}

export const CALL_SECRET_PROOFS = {
  'participants.credentialsFile': {
    shows: async (setting: string) => {
      const headers = await headersWith(setting, (target) => ({
        targets: [{ target, tokens: ['*'], headers: { a: { value: 'b' } } }],
      }));
      expect(headers).toHaveProperty('a', 'b');
      expect(headers).not.toHaveProperty('assent-signature');
    },
  },
  'participants.signingKeysFile': {
    shows: async (setting: string) => {
      const headers = await headersWith(setting, () => ({ keys: [generateKey()] }));
      expect(headers).toHaveProperty('assent-signature');
    },
  },
};
