// assent init, cert renew and cert issue, as far as they need no cluster.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { endpointsIn, withFolder } from '../../../src/cli/cluster-folder.ts';
import { prepareAddition, renew } from '../../../src/cli/init/folder.ts';
import type { Globals } from '../../../src/cli/parameters.ts';
import type { Terminal } from '../../../src/cli/terminal.ts';
import { loadConfig } from '../../../src/server/config/index.ts';
import type { Jwks } from '../../../src/shared/signature/keys.ts';
import { assent, assertFits } from '../../support/command.ts';
import { ROOT } from '../../support/pattern-pages.ts';

const DAY_MS = 86_400_000;
const YEAR = { nowMs: Date.now(), lifeMs: 365 * DAY_MS };

function newFolder(): string {
  const parent = mkdtempSync(join(tmpdir(), 'assent-init-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  return join(parent, 'our cluster');
}

async function initialized(words = 'A.Example. 10.0.0.2 [FD00:0::3] --name lb.example') {
  const folder = newFolder();
  const run = (line: string) => assent(line, { ASSENT_CLUSTER_DIR: folder });
  const ran = await run(`init ${words} --json`);
  expect(ran).toMatchObject({ code: 0, stderr: '' });
  assertFits(ran.stdout, ['hostFolders']);
  const read = (path: string): string => readFileSync(join(folder, path), 'utf8');
  return { folder, run, read, certificate: (path: string) => new X509Certificate(read(path)) };
}

function contentsOf(folder: string): Record<string, string> {
  return Object.fromEntries(
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((path) => statSync(join(folder, path)).isFile())
      .map((path) => [path, readFileSync(join(folder, path), 'utf8')]),
  );
}

function configOf(text: string) {
  return loadConfig({ file: { name: 'node.yaml', text }, environment: {}, flags: new Map() });
}

describe('assent signing-key', () => {
  const rolesOf = ({ stdout }: { stdout: string }): string[] => {
    assertFits(stdout, ['signingKeys']);
    return (JSON.parse(stdout) as { keys: { kid: string }[] }).keys.map(({ kid }) => kid);
  };

  it('rotates the keys of init for all hosts, each published before and after it signs', async () => {
    const { folder, run, read } = await initialized();
    const { participants } = configOf(read('hosts/a.example/node.yaml')).config;
    expect(participants.signingKeysFile).toBe('/etc/assent/signing-keys.json');
    const [first, second] = (JSON.parse(read('signing-keys.json')) as Jwks).keys;
    const exported = async () => {
      const { stdout } = await run('signing-key export --audience https://bank --json');
      assertFits(stdout, ['jwks']);
      return (JSON.parse(stdout) as Jwks).keys;
    };
    const before = await exported();
    expect(before).toMatchObject([0, 1].map(() => ({ alg: 'HS256', aud: 'https://bank' })));
    expect(JSON.stringify(before)).not.toContain(first?.k);
    const once = rolesOf(await run('signing-key rotate --json'));
    expect(once).toEqual([second?.kid, expect.any(String), first?.kid]);
    expect(await exported()).toEqual([before[1], expect.anything(), before[0]]);
    expect(rolesOf(await run('signing-key rotate --json'))).toEqual([
      once[1],
      expect.any(String),
      once[0],
    ]);
    await (await prepareAddition(folder, ['new'], YEAR)).write();
    for (const host of ['a.example', '10.0.0.2', 'fd00::3', 'new'])
      expect(read(`hosts/${host}/signing-keys.json`)).toBe(read('signing-keys.json'));
  });

  it('overwrites no keys, and gives an older folder a script that installs them', async () => {
    const { folder, run, read } = await initialized();
    const before = contentsOf(folder);
    expect((await run('signing-key create')).code).toBe(7);
    expect(contentsOf(folder)).toEqual(before);
    rmSync(join(folder, 'signing-keys.json'));
    writeFileSync(join(folder, 'hosts/a.example/install.sh'), 'old');
    expect((await run('signing-key create')).code).toBe(0);
    expect(read('hosts/a.example/signing-keys.json')).toBe(read('signing-keys.json'));
    expect(read('hosts/a.example/install.sh')).toContain('put signing-keys.json');
    expect(statSync(join(folder, 'hosts/a.example/install.sh')).mode).toBe(0o100_700);
  });

  it('keeps the mode and the algorithm of a file, and leaves a damaged one alone', async () => {
    const file = newFolder();
    const run = (verb: string, options = '') => assent(`signing-key ${verb} "${file}" ${options}`);
    await run('create', '--algorithm HS256');
    expect(statSync(file).mode).toBe(0o100_600);
    chmodSync(file, 0o640);
    expect((await run('rotate')).code).toBe(0);
    expect(statSync(file).mode).toBe(0o100_640);
    expect((await run('public')).stderr).toContain('HS256');
    expect((await run('export')).stderr).toContain('--audience');
    expect((await run('export', '--audience https://bank/pay')).stderr).toContain('an origin');
    const withUser = await run('export', '--audience https://shop:hunter2@bank');
    expect(withUser.stderr).toContain('must not have a user');
    expect(withUser.stderr).not.toContain('hunter2');
    const audiences = ['etcd://a:2379,b:2379/Pay', 'https://bank'];
    const { keys } = JSON.parse(
      (await run('export', `--audience ${audiences.join()}`)).stdout,
    ) as Jwks;
    expect([...new Set(keys.map(({ aud }) => aud))]).toEqual(audiences);
    writeFileSync(file, '{"keys":');
    expect((await run('rotate', '--json')).stderr).toContain('it is not JSON');
    expect(readFileSync(file, 'utf8')).toBe('{"keys":');
  });
});

describe('assent init', () => {
  it('fills an empty folder in place, also through a link', async () => {
    const folder = newFolder();
    mkdirSync(folder);
    symlinkSync(folder, `${folder}.link`);
    const { ino } = statSync(folder);
    const init = () => assent('init a b c', { ASSENT_CLUSTER_DIR: `${folder}.link` });
    const runs = await Promise.all([init(), init()]);
    expect(runs.filter(({ code }) => code === 0)).toHaveLength(1);
    expect(statSync(folder)).toMatchObject({ ino, mode: 0o40_700 });
    expect(readdirSync(folder)).not.toContain('unfinished');
    const files = contentsOf(folder);
    expect(files['authority.pem']).toContain('CERTIFICATE');
    expect(files['hosts/c/authority.pem']).toBe(files['authority.pem']);
  });

  it('keeps a file that is in the place of the folder', async () => {
    const file = newFolder();
    writeFileSync(file, 'ours');
    const { stderr } = await assent('init a b c --json', { ASSENT_CLUSTER_DIR: file });
    expect(stderr).toContain('it is a file, not a folder');
    expect(readFileSync(file, 'utf8')).toBe('ours');
  });

  it('writes strict settings that a node accepts without a warning', async () => {
    const { read } = await initialized('A.Example. 10.0.0.2 [FD00:0::3] --port 4000');
    const { config, warnings } = configOf(read('hosts/fd00::3/node.yaml'));
    expect(warnings).toEqual([]);
    expect(config).toMatchObject({
      security: { profile: 'strict', adminToken: '' },
      cluster: { manage: true, expect: 3, seeds: 'a.example:4002,10.0.0.2:4002,[fd00::3]:4002' },
      listen: { httpPort: 4_000, peerHost: '::', advertisedAddress: '[fd00::3]:4002' },
      peerTls: { requireBinding: true, stage: 'require' },
    });
    expect(read('hosts/fd00::3/reserve-ports.sh')).toContain('ip_local_reserved_ports');
    expect(read('hosts/fd00::3/install.sh')).toContain(
      config.cluster.bootstrapFile.replace('/var/lib/assent', '$STATE'),
    );
  });

  it("keeps the CA's key out of the hosts' folders, and everything from other users", async () => {
    const { folder, read } = await initialized();
    expect(Object.values(contentsOf(join(folder, 'hosts')))).not.toContain(
      read('authority-key.pem'),
    );
    for (const path of ['.', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })])
      expect(statSync(join(folder, path)).mode & 0o077, path).toBe(0);
  });

  it('issues certificates that fit only their purpose and their host', async () => {
    const { read, certificate } = await initialized();
    const [api, peer] = ['api', 'peer'].map((name) => certificate(`hosts/10.0.0.2/${name}.pem`));
    expect(api).toMatchObject({
      ca: false,
      subjectAltName: 'IP Address:10.0.0.2, DNS:lb.example',
      keyUsage: ['1.3.6.1.5.5.7.3.1'],
    });
    expect(peer!.subjectAltName).toBe('DNS:assent-peer, URI:assent://host/10.0.0.2');
    expect(peer!.verify(certificate('authority.pem').publicKey)).toBe(true);
    expect(api!.checkPrivateKey(createPrivateKey(read('hosts/10.0.0.2/api-key.pem')))).toBe(true);
    expect(certificate('hosts/fd00::3/api.pem').checkIP('fd00::3')).toBeDefined();
  });

  it('overwrites nothing, but takes an empty folder', async () => {
    const { folder, run } = await initialized();
    const before = contentsOf(folder);
    expect(await run('init a b c')).toMatchObject({ code: 7, stdout: '' });
    expect(contentsOf(folder)).toEqual(before);
    rmSync(folder, { recursive: true });
    mkdirSync(folder);
    expect((await run('init a b c')).code).toBe(0);
    expect(readdirSync(join(folder, '..'))).toEqual(['our cluster']);
  });

  it.each([
    ['a b', 'give 3 to 9 hosts, not 2'],
    ['a b c d e f g h i j', 'not 10'],
    ['a b A.', 'the host a is named twice'],
    ['a b c:36791', 'without a port, got "c:36791"'],
    ['a b root@c', 'got "root@c"'],
    ['a b ../c', 'got "../c"'],
    ['a,b,c', 'got "a,b,c"'],
    ['a b 10.0.0.256', 'got "10.0.0.256"'],
    ['a b 010.0.0.1', 'got "010.0.0.1"'],
    ['a b 0.0.0.0', 'got "0.0.0.0"'],
    ['a b *.c', 'got "*.c"'],
  ])('%s: %s', async (words, complaint) => {
    const folder = newFolder();
    const { code, stderr } = await assent(`init ${words}`, { ASSENT_CLUSTER_DIR: folder });
    expect(stderr).toContain(complaint);
    expect([code, existsSync(folder)]).toEqual([2, false]);
  });
});

describe('assent cert renew', () => {
  it('replaces only the certificates and keys of the named host, and keeps its names', async () => {
    const { folder, run, certificate } = await initialized();
    const before = contentsOf(folder);
    expect((await run('cert renew fd00::3 --name *.new.example --days 30')).code).toBe(0);
    const after = contentsOf(folder);
    expect(
      Object.keys(after)
        .filter((path) => after[path] !== before[path])
        .sort(),
    ).toEqual(['api-key', 'api', 'peer-key', 'peer'].map((name) => `hosts/fd00::3/${name}.pem`));
    const api = certificate('hosts/fd00::3/api.pem');
    expect(api.subjectAltName).toBe(
      'IP Address:FD00:0:0:0:0:0:0:3, DNS:lb.example, DNS:*.new.example',
    );
    expect(Math.round((Date.parse(api.validTo) - Date.now()) / DAY_MS)).toBe(30);
  });

  it("changes nothing for an unknown host, another CA's key or an expired CA", async () => {
    const [{ folder, run }, other] = await Promise.all([initialized(), initialized()]);
    const before = contentsOf(join(folder, 'hosts'));
    expect((await run('cert renew 10.0.0.2 10.0.0.9')).code).toBe(6);
    const later = { ...YEAR, nowMs: YEAR.nowMs + 3_651 * DAY_MS };
    await expect(renew(folder, { hosts: [], names: [] }, later)).rejects.toThrow('the CA expired');
    writeFileSync(join(folder, 'authority-key.pem'), other.read('authority-key.pem'));
    expect((await run('cert renew')).stderr).toContain('not the key of the CA');
    expect(contentsOf(join(folder, 'hosts'))).toEqual(before);
  });

  it.each([
    ['authority-key.pem', 'junk', 'it is not a private key'],
    ['authority-key.pem', '-----BEGIN ENCRYPTED PRIVATE KEY-----', 'it has a passphrase'],
    ['authority.pem', 'junk', 'it has no certificate'],
  ])('names the fault of %s with %s', async (name, text, problem) => {
    const { folder, run } = await initialized();
    writeFileSync(join(folder, name), text);
    expect((await run('cert renew --json')).stderr).toContain(`${name} cannot be used: ${problem}`);
  });

  it('signs with the CA of the key during a rotation, and hands out both', async () => {
    const [old, next] = await Promise.all([initialized(), initialized()]);
    const both = old.read('authority.pem') + next.read('authority.pem');
    writeFileSync(join(old.folder, 'authority.pem'), both);
    writeFileSync(join(old.folder, 'authority-key.pem'), next.read('authority-key.pem'));
    expect((await old.run('cert renew')).code).toBe(0);
    expect(old.read('hosts/a.example/authority.pem')).toBe(both);
    const api = old.certificate('hosts/a.example/api.pem');
    expect(api.checkIssued(next.certificate('authority.pem'))).toBe(true);
  });
});

it('assent cert issue creates a CA once, and overwrites no certificate', async () => {
  const folder = newFolder();
  const issue = (words: string) => assent(`cert issue ${words}`, { ASSENT_CLUSTER_DIR: folder });
  const { stdout } = await issue('peer three 3 10.0.0.3 --json');
  assertFits(stdout, ['issued']);
  expect(new X509Certificate(readFileSync(join(folder, 'three.pem'))).subjectAltName).toBe(
    'DNS:assent-peer, URI:assent://node/3, URI:assent://host/10.0.0.3',
  );
  const before = contentsOf(folder);
  for (const name of ['three', 'authority', 'authority-key'])
    expect((await issue(`client ${name}`)).code).toBe(7);
  expect((await issue('client Assent-Peer')).stderr).toContain('reserved for peer');
  expect((await issue('api four')).code).toBe(2);
  expect(contentsOf(folder)).toEqual(before);
});

describe('the folder that 0.12 wrote', () => {
  function recorded(): string {
    const folder = newFolder();
    cpSync(join(ROOT, 'test/support/fixtures/cluster-folder-0.12'), folder, { recursive: true });
    return folder;
  }
  const THEN = { ...YEAR, nowMs: Date.UTC(2027, 0) };

  it.each([
    ['as it is', (text: string) => Buffer.from(text)],
    ['in UTF-16', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')],
    [
      'with a BOM and CRLF',
      (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
    ],
  ])('takes a new host, with the edits of its operator, %s', async (_name, saved) => {
    const folder = recorded();
    const model = 'hosts/10.0.0.1/node.yaml';
    for (const [path, text] of Object.entries(contentsOf(folder))) {
      const edit = path === model ? 'logging:\n  level: warn\n' : '';
      writeFileSync(join(folder, path), saved(text + edit));
    }
    for (let time = 0; time < 2; time += 1) {
      const addition = await prepareAddition(folder, ['d.example'], THEN);
      expect(addition.peerAddresses).toEqual(['d.example:36791']);
      await addition.write();
    }
    expect(endpointsIn(folder).slice(2)).toEqual([
      'https://10.0.0.3:36789',
      'https://d.example:36789',
    ]);
    const files = contentsOf(folder);
    expect(configOf(files['hosts/d.example/node.yaml']!).config).toMatchObject({
      logging: { level: 'warn' },
      cluster: { join: true, expect: 0, manage: true },
      listen: { advertisedAddress: 'd.example:36791' },
    });
    expect(Object.keys(files).filter((path) => path.endsWith('bootstrap'))).toEqual([]);
    expect(await renew(folder, { hosts: [], names: [] }, THEN)).toHaveLength(2);
  });

  it('lends its token only to nodes that its CA verifies', () => {
    const clusterDir = recorded();
    const tokenFor = (given: Partial<Globals>, environment = {}) =>
      withFolder(
        { ...given, clusterDir } as Globals,
        { environment } as Terminal,
        'endpoints' in given,
      ).tokenFile;
    expect(tokenFor({})).toBe(`${clusterDir}/admin-token`);
    expect(tokenFor({ endpoints: ['https://lb'] })).toBe(`${clusterDir}/admin-token`);
    expect(tokenFor({ endpoints: ['https://lb', 'http://other'] })).toBeUndefined();
    expect(tokenFor({ ca: 'other.pem' })).toBeUndefined();
    expect(tokenFor({}, { ASSENT_TOKEN: 'mine' })).toBeUndefined();
  });
});
