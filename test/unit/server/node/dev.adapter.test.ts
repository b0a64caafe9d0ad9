// What `--dev` refuses. Its process is tested in test/deploy/package/packages.test.ts.

import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { format } from '../../../../src/server/cluster/format.ts';
import { loadConfig } from '../../../../src/server/config/index.ts';
import { ListenError } from '../../../../src/server/listener/listening.ts';
import {
  devDefaults,
  prepareDevData,
  requireAloneOnLoopback,
  withAdvice,
} from '../../../../src/server/node/dev.ts';

function load(environment: Record<string, string>) {
  return loadConfig({ file: undefined, environment, flags: new Map(), defaults: devDefaults() });
}

function newFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'assent-named-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { config } = load({ ASSENT_NODE__DATA_DIR: folder, ASSENT_LOG__SEGMENT_BYTES: '8MiB' });
  const files = () =>
    readdirSync(folder).map((name) => [name, statSync(join(folder, name)).mtimeMs]);
  return { folder, config, files };
}

describe('a node for development', () => {
  it.each([
    ['ASSENT_LISTEN__HOST', '0.0.0.0', 'listen.host must be loopback'],
    ['ASSENT_LISTEN__PEER_HOST', '::', 'listen.peerHost must be loopback'],
    ['ASSENT_CLUSTER__JOIN', 'true', 'cluster.join must not be set'],
  ])('refuses %s=%s', (name, value, complaint) => {
    const loaded = load({
      [name]: value,
      ASSENT_SECURITY__INSECURE_PEERS: 'true',
      ASSENT_CLUSTER__SECRET: 's'.repeat(64),
    });
    expect(() => requireAloneOnLoopback(loaded)).toThrow(complaint);
  });

  it('leaves the data of a cluster as it is, even of a single node that is called dev', async () => {
    const { config, files } = newFolder();
    await format(config, { clusterId: 'dev', voters: [{ nodeId: 1, birthId: 'a' }] });
    const before = files();
    await expect(prepareDevData(config)).rejects.toThrow('belongs to the cluster "dev"');
    expect(files()).toEqual(before);
  });

  it('skips time only on new data, which it does not use again', async () => {
    const usual = newFolder().config;
    await prepareDevData(usual);
    await expect(prepareDevData(usual, { skipsTime: true })).rejects.toThrow('new or empty');
    const skipped = newFolder().config;
    await prepareDevData(skipped, { skipsTime: true });
    await expect(prepareDevData(skipped, { skipsTime: true })).rejects.toThrow('new or empty');
    await expect(prepareDevData(skipped)).rejects.toThrow('without --time-skipping');
  });

  it.each(['notes.txt', 'birth', 'identity'])(
    'leaves a folder with only a file %s as it is',
    async (name) => {
      const { folder, config, files } = newFolder();
      writeFileSync(join(folder, name), 'mine');
      const before = files();
      await expect(prepareDevData(config)).rejects.toMatchObject({ code: 'DATA_REFUSED' });
      expect(files()).toEqual(before);
    },
  );
});

it.each([
  ['listen.httpPort', /choose three other ports/],
  ['listen.monitoringPort', /change listen.monitoringPort$/],
])('the advice for a taken %s is about that port', (key, advice) => {
  const error = new ListenError('ADDRESS_IN_USE', `stop it, or change ${key}`, undefined);
  expect(() => withAdvice(error)).toThrow(advice);
});
