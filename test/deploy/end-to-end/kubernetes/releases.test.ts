// Other ways to install, and the procedures of the chart's README.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { ROOT } from '../../../support/pattern-pages.ts';
import { commitOf, previousRelease } from '../../../support/releases.ts';
import { SHARED } from '../box/shell.ts';
import { CHECKOUT, importedPackages } from '../docker/docker.ts';
import { Kubernetes } from './kubernetes.ts';
import { CHART, Release, UPGRADE } from './release.ts';

const OLD = { version: previousRelease(), commit: commitOf(previousRelease()) };

let kubernetes: Kubernetes;
beforeAll(async () => {
  kubernetes = await Kubernetes.start(3);
  return () => kubernetes.box.close();
});

/** The blocks of commands in a section of the README. */
function procedure(heading: string): string[] {
  const section = CHECKOUT.read(`${CHART}/README.md`)
    .split(/^## /m)
    .find((one) => one.startsWith(heading))!;
  return [...section.matchAll(/^```sh\n([^`]*)^```/gm)].map(([, commands]) => commands!);
}

const recorded = (release: Release) =>
  expect.poll(() => release.run('kubectl get configmap assent-bootstrapped')).toBeTruthy();

it('the plain manifests need one command', async () => {
  const release = await Release.prepare(kubernetes, 'assent');
  await release.run(`
    echo '    newTag: checkout' >> deploy/kubernetes/kustomization.yaml
    kubectl apply -k deploy/kubernetes`);
  await release.settled(3);
  await recorded(release);
  const status = await release.run('kubectl exec assent-1 -- assent member status --json');
  expect(JSON.parse(status)).toMatchObject({ managed: true });
  expect(await release.run('kubectl exec assent-1 -- assent check')).not.toContain('Unprotected');
});

it('a strict cluster with TLS is upgraded, and its volumes are enlarged', async () => {
  const release = await Release.prepare(kubernetes, 'strict');
  await release.run(`
    for use in api:localhost,DNS:assent.strict.svc peers:assent-peer; do
      openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=lab -addext subjectAltName=DNS:\${use#*:} -keyout tls.key -out tls.crt
      kubectl create secret generic \${use%%:*} --from-file tls.key --from-file tls.crt --from-file ca.crt=tls.crt
    done
    sed -i 's/"settings":{/"tls":{"api":{"secretName":"api"},"peers":{"secretName":"peers"}},&"security":{"profile":"strict"},/' mine.yaml
    ${UPGRADE} --install --wait`);
  const before = await release.incarnationOf('assent-0 assent-1 assent-2');
  for (const commands of procedure('Enlarge the volumes')) await release.run(commands);
  expect(await release.incarnationOf('assent-0 assent-1 assent-2')).toBe(before);
  const sizes = await release.run(
    'kubectl get statefulset,pvc --output jsonpath={..requests.storage}',
  );
  expect(sizes).toBe('40Gi 40Gi 40Gi 40Gi');

  const status = async () =>
    JSON.parse(await release.run('kubectl exec assent-2 -- assent member status --json')) as object;
  expect(await status()).toMatchObject({ managed: true });
  await release.run(
    `${UPGRADE} --set storage.size=40Gi,membership.manage=false,updateStrategy.partition=3`,
  );
  expect(await status()).toMatchObject({ managed: false });
  await release.run('kubectl exec assent-2 -- assent check');
});

it('the loss of all volumes bootstraps nothing, a backup is restored, and a new release starts empty', async () => {
  const release = await Release.install(kubernetes, 'disaster');
  await release.underLoad(() => recorded(release));
  const sagas = () =>
    release.run("kubectl exec assent-1 -- assent txn list --json | grep -o 'saga-[0-9-]*' | sort");
  const before = await sagas();
  await release.run(`
    kubectl exec assent-0 -- assent backup save monday.backup
    kubectl cp assent-0:monday.backup monday.backup`);
  await release.loseVolume('assent-0', 'assent-1', 'assent-2');
  for (const pod of ['assent-0', 'assent-1', 'assent-2']) {
    expect(await release.run(`kubectl logs ${pod}`)).toContain('once its address is declared');
  }

  const namespaced = (commands: string) => commands.replaceAll('.assent.svc', '.disaster.svc');
  for (const commands of procedure('Restore or recover')) await release.run(namespaced(commands));
  await release.settled(3);
  expect(await sagas()).toBe(before);

  const { clusterId } = await release.members();
  await release.run(`
    helm uninstall assent --wait
    kubectl delete pvc --all
    ${UPGRADE} --install --wait`);
  expect((await release.members()).clusterId).not.toBe(clusterId);
});

it(`a release of ${OLD.version} is upgraded with its values under load`, async () => {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' });
  execFileSync(join(ROOT, 'cluster/build.sh'), [OLD.version]);
  const folder = join(ROOT, '.releases', OLD.version);
  // The release's bundler adds the shebang, which this build lacks.
  const cli = join(folder, 'dist/cli/main.js');
  writeFileSync(cli, readFileSync(cli, 'utf8').replace(/^(#!.*\n)?/, '#!/usr/bin/env node\n'));
  await kubernetes.addImage(`assent:${OLD.version}`, {
    folder,
    packages: importedPackages(folder),
    read: (path) => git('show', `${OLD.commit}:${path}`),
  });
  await kubernetes.run(
    `mkdir ${SHARED}/old; tar -xC old`,
    git('archive', OLD.commit, 'deploy/helm', 'deploy/grafana', 'deploy/prometheus'),
  );
  const release = await Release.prepare(kubernetes, 'upgraded');
  await release.run(`helm install assent old/${CHART} --values mine.yaml --set image.tag= --wait`);
  await release.underLoad(async () => {
    await release.run(
      `helm upgrade assent ${CHART} --reuse-values --set image.tag=checkout --wait --timeout 10m`,
    );
    await release.settled(3);
    await release.run('kubectl exec assent-0 -- assent upgrade finalize --yes');
  });
  const status = await release.run('kubectl exec assent-0 -- assent member status --json');
  expect(JSON.parse(status)).toMatchObject({ managed: true, settled: true });
});
