// The commands of docs/deployment.md, on empty machines with systemd, from the release archive.
// The tests share one cluster, and each finds it as the one before has left it.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ROOT } from '../../../support/pattern-pages.ts';
import { packedArchive } from '../../package/installation.ts';
import { Box } from '../box/box.ts';
import type { Machine } from '../box/machine.ts';
import { quote, SHARED } from '../box/shell.ts';

/** The machines have no SSH. This leaves the files where `fetch` finds them. */
const SCP = `#!/bin/bash
to="${SHARED}/inbox/\${*: -1}"
mkdir -p "$to" && cp -r "\${@:2:$#-2}" "$to"
`;
const PAGE = readFileSync(join(ROOT, 'docs/deployment.md'), 'utf8')
  // The operator has the first address of the box.
  .replace(/\b10\.0\.0\.(\d)\b/g, (_all, host: string) => `10.200.0.${11 + Number(host)}`);
const [PREPARE = '', INSTALL = '', WAIT = '', ADD = '', RENEW = ''] = [
  ...PAGE.matchAll(/<!-- on: .*? -->\s+```sh\n(.*?)\n```/gs),
].map(([, commands]) => commands);
const [, EXPORT = '', , COPY = ''] = PREPARE.split('\n');

const folder = mkdtempSync(join(tmpdir(), 'assent-deployment-'));
const hosts: Machine[] = [];
let box: Box;
let operator: Machine;

/** As a user who is not root, and may use sudo. */
function typed(machine: Machine, commands: string): Promise<string> {
  return machine.run(`cd /home/ops; runuser -u ops -- bash -ec ${quote(commands)} 2>&1`);
}

function cli(commands: string): Promise<string> {
  return typed(operator, `${EXPORT}\n${commands}`);
}

async function newMachine(name: string): Promise<Machine> {
  const machine = await box.machine(name);
  await machine.run(`
    test -z "$(command -v node)"
    chmod u+s /usr/bin/sudo # lost when install.sh changed the owners
    useradd --create-home ops
    echo 'ops ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ops`);
  return machine;
}

async function fetchCopy(host: Machine): Promise<void> {
  await host.run(`cp -r ${SHARED}/inbox/${host.address}:/. /home/ops; chown -R ops: /home/ops`);
}

async function install(host: Machine): Promise<string> {
  await fetchCopy(host);
  return typed(host, INSTALL.replaceAll(hosts[0]!.address, host.address));
}

async function copyTo(some: readonly Machine[]): Promise<void> {
  await cli(COPY.replace(/ in .*?;/, ` in ${some.map(({ address }) => address).join(' ')};`));
}

function unit(host: Machine, property: string): Promise<string> {
  return host.run(`systemctl show --value --property ${property} assent`);
}

async function voters(): Promise<string[]> {
  const list = await cli('assent member list');
  return [...list.matchAll(/^\d+ +(\S+):36791 +voter/gm)].map(([, host]) => host!).sort();
}

beforeAll(async () => {
  const archive = await packedArchive(folder);
  box = await Box.open();
  operator = await newMachine('operator');
  for (const name of ['first', 'second', 'third']) hosts.push(await newMachine(name));
  await operator.upload(archive, '/home/ops');
  await operator.write('/usr/local/bin/scp', SCP);
  await operator.run(`chmod 755 /usr/local/bin/scp; install -d -o ops ${SHARED}/inbox`);
});
afterAll(async () => {
  rmSync(folder, { recursive: true });
  await box.close();
});

it('five commands, and two on each machine, give a cluster with TLS and tokens', async () => {
  expect(`${PREPARE}\n${WAIT}`.split('\n').length).toBeLessThanOrEqual(5);
  expect(INSTALL.split('\n').length).toBeLessThanOrEqual(2);
  await typed(operator, PREPARE);
  expect(await install(hosts[0]!)).toContain('has started, and is waiting for other nodes');
  for (const host of hosts.slice(1)) await install(host);
  await cli(WAIT);
  expect(await cli('assent check')).not.toMatch(/warning|problem/);

  const submit = (options: string): Promise<string> =>
    cli(`curl -s --cacert assent-cluster/authority.pem ${options} \\
      https://${hosts[1]!.address}:36789/api/dtmsvr/submit -d '{"gid":"g","trans_type":"saga","wait_result":true,
      "steps":[{"action":"","compensate":""}],"payloads":["{}"]}'`);
  expect(await submit('')).toContain('UNAUTHENTICATED');
  const token = '-H "Authorization: Bearer $(assent token create shop --role service)"';
  expect(await submit(token)).toContain('SUCCESS');
  for (const host of hosts) {
    await expect.poll(() => unit(host, 'StatusText')).toBe('ready');
    expect(await host.run('ls /var/lib/assent')).toBe('data');
  }
});

it('only root can read the admin token, and no machine has the key of the CA', async () => {
  const host = hosts[0]!;
  expect(await typed(host, 'sudo assent whoami --cluster-dir /etc/assent')).toContain('bootstrap');
  expect((await host.attempt('runuser -u assent cat /etc/assent/admin-token')).code).toBe(1);
  expect(await host.run('find /etc /home /opt /var/lib/assent -name authority-key.pem')).toBe('');
});

it('a renewal needs no restart, and keeps what was edited on a machine', async () => {
  const pids = () => Promise.all(hosts.map((host) => unit(host, 'MainPID')));
  const fingerprints = async () =>
    (await cli('assent cert show')).match(/(?<= own .* )\S+(?=…)/g) ?? [];
  const [pidsBefore, before] = [await pids(), await fingerprints()];
  expect(before).not.toEqual([]);
  await hosts[0]!.run('echo "# edited" >> /etc/assent/node.yaml');
  await cli(RENEW);
  await copyTo(hosts);
  for (const host of hosts) expect(await install(host)).not.toContain('systemctl restart');
  await expect
    .poll(async () => (await fingerprints()).filter((one) => !before.includes(one as never)))
    .toHaveLength(before.length);
  expect(await pids()).toEqual(pidsBefore);
  expect(await hosts[0]!.run('tail -1 /etc/assent/node.yaml')).toBe('# edited');
});

it('the folder of another host or another cluster is refused', async () => {
  const [first, second] = hosts as [Machine, Machine];
  const state = () => first.run('sha256sum /etc/assent/*');
  const before = await state();
  const wrongHost = await first.attempt(`${SHARED}/inbox/${second.address}:/*/install.sh`);
  expect(wrongHost).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the folder is for') as unknown,
  });
  await first.run(`assent init ${first.address} b c --cluster-dir /root/other`);
  const wrongCluster = await first.attempt(`/root/other/hosts/${first.address}/install.sh`);
  expect(wrongCluster.stderr).toContain('a node of another cluster');
  expect(await state()).toBe(before);
});

it('a start returns when the node is ready, and fails with its exit code in the journal', async () => {
  const host = hosts[2]!;
  await host.run('systemctl restart assent');
  expect(await unit(host, 'StatusText')).toBe('ready');
  const failures = [
    { code: '78', file: '/etc/assent/node.yaml', says: 'the configuration is not valid' },
    { code: '65', file: '/var/lib/assent/data/identity', says: 'identity' },
  ];
  for (const { code, file, says } of failures) {
    await host.run(`systemctl stop assent; cp -p ${file} /root/kept; echo 'no: [' > ${file}`);
    expect((await host.attempt('systemctl start assent')).code).toBe(1);
    expect(await unit(host, 'ExecMainStatus')).toBe(code);
    await expect.poll(() => host.run('journalctl -t assent -p err -o cat')).toContain(says);
    await host.run(`cat /root/kept > ${file}`);
  }
  await host.run('systemctl start assent');
  const infos = await host.run('journalctl -t assent -p info..info -o cat');
  expect(infos.split('\n').filter((line) => !line.startsWith('{"level":"info"'))).toEqual([]);
});

it('after a power cut, the first machine starts without the others', async () => {
  await Promise.all(hosts.map((host) => host.powerOff()));
  await hosts[0]!.boot();
  expect(await unit(hosts[0]!, 'StatusText')).toBe('waiting for other nodes: no leader');
  await Promise.all(hosts.slice(1).map((host) => host.boot()));
  await cli(WAIT);
  expect(await cli('assent txn show g')).toContain('succeed');
});

it('one command adds machines, and a lost disk is replaced without any', async () => {
  const added = [await newMachine('fourth'), await newMachine('fifth')];
  await cli(ADD);
  await cli(ADD);
  await copyTo(added);
  for (const host of added) await install(host);
  hosts.push(...added);
  const all = hosts.map(({ address }) => address);
  await expect.poll(voters).toEqual(all);

  const lost = hosts[1]!;
  await lost.run('systemctl stop assent; rm -r /var/lib/assent; systemctl start assent');
  expect(await unit(lost, 'StatusText')).toContain('waiting for other nodes');
  await expect.poll(() => unit(lost, 'StatusText')).toBe('ready');
  await cli(WAIT);
  await expect.poll(voters).toEqual(all);
});

it('a node runs under the unit of 0.11, and under the new one without a token file', async () => {
  const host = hosts[0]!;
  const file = '/etc/systemd/system/assent.service';
  const restart = 'systemctl daemon-reload; systemctl restart assent';
  await host.run(`rm /etc/assent/admin-token; ${restart}`);
  expect(await unit(host, 'StatusText')).toBe('ready');
  await host.write(
    file,
    readFileSync(join(ROOT, 'test/support/fixtures/assent-0.11.service'), 'utf8'),
  );
  await host.run(restart);
  const ready = `curl -s --cacert /etc/assent/authority.pem https://${host.address}:36789/readyz || true`;
  await expect.poll(() => host.run(ready)).toContain('ok');
});
