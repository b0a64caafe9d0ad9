// Encrypted backups as an operator makes and restores them.

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { parseCommandLine } from '../../../../../src/server/node/command-line.ts';
import { runDataCommand } from '../../../../../src/server/node/data/index.ts';
import { assent } from '../../../../support/command.ts';
import { thrownBy } from '../../../../support/wording.ts';
import { KEY_FILE, RECIPIENT, RECORDED, SECRET_KEY } from '../../../../unit/engine/backup/keys.ts';
import {
  destinationFolder,
  filesIn,
  quickSaga,
} from '../../../../unit/features/archive/helpers.ts';
import { configWith } from '../../../../unit/server/fakes.ts';
import { startCluster } from '../../../../unit/server/real-nodes.ts';

const REFUSED = { code: 'DATA_REFUSED' };

async function data(...words: readonly string[]): Promise<string> {
  const line = parseCommandLine(['data', ...words]);
  if (line.kind !== 'data') throw new Error('it is no command for data');
  const config = configWith({
    ...Object.fromEntries(line.flags),
    'node.dataDir': `${destinationFolder()}/new`,
    'listen.advertisedAddress': '127.0.0.1:1',
  });
  const said: string[] = [];
  const print = (text: string): void => void said.push(text);
  await runDataCommand(line.command, config, { print, progress: print });
  return said.join('\n');
}

it('once the cluster has recipients, every kind of backup is encrypted, and their key restores it', async () => {
  const [folder, scheduled] = [destinationFolder(), destinationFolder()];
  const cluster = await startCluster([1]);
  onTestFinished(cluster.close);
  const { config, submit, v1 } = cluster.nodes[0]!;
  const url = `http://127.0.0.1:${config.listen.httpPort}`;
  const run = (line: string) => assent(line, { ASSENT_ENDPOINTS: url });
  await submit(quickSaga('g'));
  const key = `${folder}/key`;
  const recipient = (await assent(`backup keygen ${key}`)).stdout.trim();
  expect(statSync(key).mode & 0o777).toBe(0o600);

  const typo = recipient.slice(0, -1) + (recipient.endsWith('q') ? 'p' : 'q');
  for (const wrong of [typo, SECRET_KEY, ',']) {
    for (const line of [
      'config set --yes backup.recipients=',
      `backup save ${folder}/no --recipients=`,
    ]) {
      const { code, stderr } = await run(line + wrong);
      expect([code === 0, stderr.includes(SECRET_KEY)]).toEqual([false, false]);
    }
  }
  expect(readdirSync(folder)).toEqual(['key']);
  await run(`backup save ${folder}/asked --compress --recipients ${RECIPIENT},${recipient}`);
  const values = { 'backup.recipients': recipient, 'backup.compression': 'gzip' };
  await v1('POST /v1/settings', { values: { ...values, 'backup.destination': scheduled } });
  expect((await run(`backup save ${folder}/default`)).stdout).toContain('compressed, encrypted');
  await expect.poll(async () => (await v1('GET /v1/backup/status')).backup?.last).toBeTruthy();
  const download = await fetch(`${url}/v1/backup`);
  writeFileSync(`${folder}/download`, Buffer.from(await download.arrayBuffer()));

  const files = ['asked', 'default', 'download'].map((name) => `${folder}/${name}`);
  for (const file of [...files, filesIn(scheduled, '.backup.gz.age')[0]!]) {
    expect(await thrownBy(data('verify', file), REFUSED, { FILE: file })).toMatchInlineSnapshot(
      `"FILE is encrypted; name the file of its secret key with --identity"`,
    );
    expect(await data('restore', file, '--identity', key, '--accept-data-loss')).toMatch(
      /transactions {2}1,.*now holds node/s,
    );
  }
  expect(
    await thrownBy(data('info', files[1]!, '--identity', KEY_FILE), REFUSED, { FILE: files[1]! }),
  ).toMatchInlineSnapshot(
    `"FILE is encrypted for other keys than those of --identity, or its header was altered"`,
  );
  await expect(data('verify', scheduled)).rejects.toThrow(
    /is a folder of backups.*such as: data verify \S+\/backup\/\S+\.backup\.gz\.age$/,
  );
  expect(readdirSync(scheduled)).toHaveLength(1);
});

it('a key file is read however it was saved, and a wrong one is refused unquoted', async () => {
  const file = `${destinationFolder()}/key`;
  const verifyWith = (content: string | Buffer) => {
    writeFileSync(file, content);
    return data('verify', `${RECORDED}/shop.backup.age`, `--identity=${file}`);
  };
  const windows = `\ufeff${readFileSync(KEY_FILE, 'utf8').replaceAll('\n', ' \r\n')}`;
  for (const content of [windows, Buffer.from(windows, 'utf16le'), SECRET_KEY])
    expect(await verifyWith(content)).toContain('is whole');
  expect(
    await thrownBy(verifyWith('# nothing\n'), { name: 'ConfigError' }, { FILE: file }),
  ).toMatchInlineSnapshot(`
    "the configuration is not valid:
      --identity FILE has no key"
  `);
  await expect(verifyWith(`\n${SECRET_KEY}X`)).rejects.toThrow(
    /key: line 2 is no secret key.*typo$/,
  );
});

it('one node cannot have recipients of its own', async () => {
  const load = () => configWith({ 'backup.recipients': RECIPIENT });
  expect(await thrownBy(load, { name: 'ConfigError' })).toMatchInlineSnapshot(`
    "the configuration is not valid:
      backup.recipients cannot be set for one node, because a leader without it would write plaintext; set it for the cluster with "assent config set""
  `);
});
