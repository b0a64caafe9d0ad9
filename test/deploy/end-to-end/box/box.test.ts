// What the other tests of the lab rely on.

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Box } from './box.ts';
import { firstLine } from './shell.ts';

async function newBox(): Promise<Box> {
  const box = await Box.open();
  onTestFinished(() => box.close());
  return box;
}

it('a box has no route out, and its root is nobody on the host', async () => {
  const box = await newBox();
  expect(await box.run('ip -brief link | cut -d" " -f1')).toBe('lo\nbridge0');
  expect(await box.run('ip route')).toMatch(/^10\.200\.0\.0\/24 dev bridge0 .*$/);
  expect(await box.run('cat /proc/self/uid_map')).toMatch(/^0 +1000000 +70000$/);
});

it('machines run systemd, reach each other by name, and keep their files over a power cut', async () => {
  const box = await newBox();
  const [first, second] = await Promise.all([box.machine('first'), box.machine('second')]);
  expect(await first.run('cat /proc/1/comm; systemctl is-system-running')).toBe('systemd\nrunning');
  const units = '/etc/systemd/system';
  await first.write(
    `${units}/name.socket`,
    '[Socket]\nListenStream=7000\nAccept=yes\n[Install]\nWantedBy=sockets.target\n',
  );
  await first.write(
    `${units}/name@.service`,
    '[Service]\nExecStart=hostname\nStandardOutput=socket\nDynamicUser=yes\n',
  );
  await first.run('systemctl enable --now name.socket');
  const ask = () => second.run('cat < /dev/tcp/first/7000');
  expect(await ask()).toBe('first');
  await first.powerOff();
  await first.boot();
  expect(await ask()).toBe('first');
  expect((await second.attempt(`test -e ${units}/name.socket`)).code).toBe(1);
});

it('a box vanishes when its test is killed, and another box goes on', async () => {
  const other = await (await newBox()).machine('first', 'bare');
  const script = `
    const { Box } = await import(${JSON.stringify(join(import.meta.dirname, 'box.ts'))});
    const box = await Box.open();
    await box.machine('first');
    console.log(box.cgroup);`;
  const args = ['--import=tsx', '--input-type=module', '--eval', script];
  const test = spawn(process.execPath, args, { detached: true });
  const cgroup = await firstLine(test);
  expect(existsSync(cgroup)).toBe(true);
  process.kill(-test.pid!, 'SIGKILL');
  // A cgroup can be removed only when all its processes have ended.
  await expect.poll(() => existsSync(cgroup)).toBe(false);
  expect(await other.run('hostname')).toBe('first');
});
