// Three pods lose volumes and machines, and are upgraded at a bad time.

import { beforeAll, expect, it } from 'vitest';
import { Kubernetes } from './kubernetes.ts';
import { Release, UPGRADE } from './release.ts';

const ALL = 'assent-0 assent-1 assent-2';
const NEW_SETTING = '--set settings.api.console=false';

let kubernetes: Kubernetes;
beforeAll(async () => {
  kubernetes = await Kubernetes.start(4);
  return () => kubernetes.box.close();
});

it('pod 0 loses its volume, and replaces its member', async () => {
  const release = await Release.install(kubernetes, 'lost-volume');
  const { clusterId } = await release.members();
  await release.underLoad(async () => {
    await release.loseVolume('assent-0');
    // The empty pod has the CLI too, with the rights of an admin.
    expect(await release.run('kubectl exec assent-0 -- assent member status')).toContain(
      'assent-0',
    );
    await release.settled(3);
  });
  const after = await release.members();
  expect(after.clusterId).toBe(clusterId);
  expect(after.members.map(({ id }) => id)).toEqual([2, 3, 4]);
  await release.run('kubectl exec assent-0 -- assent check; helm test assent');
});

it('the leader is killed and loses its volume, which fails only the requests in flight to it', async () => {
  // So the node is still leading and serving when its grace period ends.
  const release = await Release.install(
    kubernetes,
    'killed',
    '--set settings.shutdown.drainDelayMs=20000',
  );
  const { members, leaderId } = await release.members();
  const pod = members.find(({ id }) => id === leaderId)!.address.split('.')[0]!;
  const killsNode = true;
  await release.underLoad(async () => {
    await release.run(
      `kubectl delete pvc data-${pod} --wait=false; kubectl delete pod ${pod} --now`,
    );
    await release.settled(3);
  }, killsNode);
  expect((await release.members()).members.map(({ id }) => id)).not.toContain(leaderId);
});

it('every machine is drained, each as soon as the budget allows it', async () => {
  const release = await Release.install(kubernetes, 'drains');
  await release.underLoad(async () => {
    for (const { name } of kubernetes.workers) {
      await release.run(`kubectl drain ${name} --timeout 5m; kubectl uncordon ${name}`);
    }
    await release.settled(3);
  });
});

it('an upgrade while one pod is down is refused, or waits until the pod is back', async () => {
  const release = await Release.install(kubernetes, 'one-down');
  await release.underLoad(async () => {
    await release.loseVolume('assent-0');
    const before = await release.incarnationOf(ALL);
    expect(
      await release.refusalOf(`${UPGRADE} ${NEW_SETTING} --set hooks.timeoutSeconds=1`),
    ).toMatch(/refused: the cluster would not survive a restart: assent-0/);
    expect(await release.incarnationOf(ALL)).toBe(before);
    await release.run(`${UPGRADE} ${NEW_SETTING} --wait --timeout 10m`);
    await release.settled(3);
  });
  expect(await release.run('kubectl get statefulset assent --output jsonpath={.status}')).toContain(
    '"updatedReplicas":3',
  );
});

it('a release whose nodes do not start stops at the first pod, and is rolled back', async () => {
  const release = await Release.install(kubernetes, 'broken');
  const others = () => release.incarnationOf('assent-0 assent-1');
  const before = await others();
  await release.underLoad(async () => {
    await release.run(`${UPGRADE} --set settings.api.noSuchSetting=1`);
    await expect.poll(() => release.run('kubectl logs assent-2')).toContain('noSuchSetting');
    // With --wait, Helm fails if it sees the crashing pod before Kubernetes has replaced that pod.
    await release.run('helm rollback assent');
    await release.settled(3);
  });
  expect(await others()).toBe(before);
});
