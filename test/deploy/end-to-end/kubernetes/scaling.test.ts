// The number of pods changes, by the chart and behind its back.

import { beforeAll, expect, it } from 'vitest';
import { Kubernetes } from './kubernetes.ts';
import { Release, UPGRADE } from './release.ts';

let kubernetes: Kubernetes;
beforeAll(async () => {
  kubernetes = await Kubernetes.start(5);
  return () => kubernetes.box.close();
});

it('helm upgrade scales 3, 5, 3, 5, and restarts no pod that stays', async () => {
  const release = await Release.install(kubernetes, 'scale');
  const first = () => release.incarnationOf('assent-0 assent-1 assent-2');
  const before = await first();
  await release.underLoad(async () => {
    // The second time, the new pods find the data of removed members.
    for (const replicas of [5, 3, 5]) {
      await release.run(`${UPGRADE} --wait --set replicas=${replicas}`);
      await release.settled(replicas);
    }
  });
  expect(await first()).toBe(before);
  expect(await release.run('kubectl get pods')).not.toMatch(/ ago\)/);
});

it('after `kubectl scale` down, a drain waits until an upgrade has removed the members', async () => {
  const release = await Release.install(kubernetes, 'shrunk', '--set replicas=5');
  await release.underLoad(async () => {
    await release.run(`
      kubectl scale statefulset assent --replicas 3
      kubectl wait --for delete --timeout 5m pod/assent-3 pod/assent-4`);
    expect(await release.members()).toMatchObject({ tolerance: 0 });
    const machine = await release.machineOf('assent-1');
    expect(await release.refusalOf(`kubectl drain ${machine} --timeout 3s`)).toContain(
      'disruption budget',
    );
    await release.run(`${UPGRADE} --set replicas=3`);
    await release.run(`kubectl drain ${machine} --timeout 5m`);
    await release.settled(3);
  });
});

it('after `kubectl scale` up, a drain goes on, and membership.denyScale allows only the way back', async () => {
  const release = await Release.install(kubernetes, 'grown');
  await release.underLoad(async () => {
    await release.run('kubectl scale statefulset assent --replicas 4');
    await expect.poll(() => release.run('kubectl logs assent-3')).toContain('has no data');
    await release.run(`kubectl drain ${await release.machineOf('assent-1')} --timeout 2m`);
    await release.settled(3);
  });
  const scale = (count: number) => `kubectl scale statefulset assent --replicas ${count}`;
  await release.run(`${scale(3)}; ${UPGRADE} --set membership.denyScale=true`);
  for (const count of [0, 5]) {
    const refusal = () => release.refusalOf(`${scale(count)} --dry-run=server`);
    await expect.poll(refusal).toContain('change replicas in the values');
  }
  await release.run(scale(3));
});
