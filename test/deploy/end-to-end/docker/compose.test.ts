// deploy/compose on a real Docker Engine. The images of Prometheus and Grafana cannot be had here.

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ROOT } from '../../../support/pattern-pages.ts';
import { Box } from '../box/box.ts';
import { grantAccess, installClient, withoutFailure } from '../traffic/traffic.ts';
import { buildImage, CHECKOUT, dockerMachine } from './docker.ts';

const UP = 'docker compose up --wait node1 node2 node3';

it('three nodes come up, run sagas, keep them over a restart, and heal a lost volume', async () => {
  const box = await Box.open();
  onTestFinished(() => box.close());
  const docker = await dockerMachine(box);
  await buildImage(docker, 'assent:local');
  await installClient(docker);
  await docker.upload(join(ROOT, 'deploy'), '/root');
  const run = (commands: string) => docker.run(`cd /root/deploy/compose\n${commands}`);
  const cli = async (node: string, command: string): Promise<unknown> =>
    JSON.parse(await run(`docker compose exec -T ${node} assent ${command} --json`));
  const voters = (...ids: number[]) => ({
    members: ids.map((id) => ({ id, role: 'voter', state: 'well' })),
  });

  const readme = CHECKOUT.read('deploy/compose/README.md');
  await run(/^\(umask.*?\.env\)/ms.exec(readme)![0]);
  // It creates the files that permit a bootstrap.
  await run(/^for node in .*done$/m.exec(readme)![0]);
  await run(UP);
  // The client knows only the published ports of node1.
  const access = await grantAccess('127.0.0.1', (words) =>
    run(`docker compose exec -T node1 assent ${words}`),
  );
  await withoutFailure(docker, access, async () => {
    await run(`docker compose restart node2; ${UP}`);
    await run(`docker compose rm --stop --force node3; docker volume rm assent_node3; ${UP}`);
  });
  await expect.poll(() => cli('node3', 'member list')).toMatchObject(voters(1, 2, 4));

  const sagas = (node: string) =>
    run(`docker compose exec -T ${node} assent txn list --json | grep -o 'saga-[0-9-]*'`);
  const before = await sagas('node1');
  await run(`docker compose down; ${UP}`);
  expect(await sagas('node3')).toBe(before);
  await expect.poll(() => cli('node1', 'member list')).toMatchObject(voters(1, 2, 4));
});
