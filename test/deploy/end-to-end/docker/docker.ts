// A machine with Docker, and the image of the Dockerfile on it.
//
// The box reaches no registry. So a bare Debian with Node 24 stands in for the base image, and a built
// checkout for the first stage. Docker itself builds the last stage.

import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../support/pattern-pages.ts';
import { BOX_ADDRESS, type Box } from '../box/box.ts';
import type { Machine } from '../box/machine.ts';
import { NODE, TOOLS } from '../box/shell.ts';

export const BASE_IMAGE = 'localhost/base';

export interface Build {
  /** It has `dist`. What it lacks is taken from the checkout. */
  readonly folder: string;
  /** Reads a file of its source. */
  readonly read: (path: string) => string;
}

export const CHECKOUT: Build = {
  folder: ROOT,
  read: (path) => readFileSync(join(ROOT, path), 'utf8'),
};

export async function dockerMachine(box: Box): Promise<Machine> {
  const machine = await box.machine('docker', 'bare');
  await machine.daemon(
    `dockerd --dns ${BOX_ADDRESS} --ip6tables=false --exec-opt native.cgroupdriver=cgroupfs`,
    '/var/log/dockerd.log',
  );
  await machine.run(`
    cp ${TOOLS}/base.tar /run/base.tar
    tar -rf /run/base.tar --owner=0 --group=0 --transform 's,.*,./usr/local/bin/node,' ${NODE}
    timeout 120 sh -c 'until docker info; do sleep 0.2; done' &> /dev/null || tail /var/log/dockerd.log >&2
    docker import --change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' /run/base.tar ${BASE_IMAGE}
    rm /run/base.tar`);
  return machine;
}

/** What `npm ci --omit=dev` would install. */
function productionPackages(build: Build): readonly string[] {
  const lock = JSON.parse(build.read('package-lock.json')) as {
    packages: Record<string, { dev?: true; link?: true }>;
  };
  return Object.entries(lock.packages)
    .filter(([path, { dev, link }]) => path.lastIndexOf('node_modules/') === 0 && !(dev ?? link))
    .map(([path]) => path)
    .filter((path) => existsSync(join(ROOT, path)));
}

export async function buildImage(docker: Machine, tag: string, build = CHECKOUT): Promise<void> {
  const dockerfile = build.read('Dockerfile');
  const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '));
  const copied = [...lastStage.matchAll(/(?<= \/src\/)\S+/g)]
    .flatMap(([path]) => (path === 'node_modules' ? productionPackages(build) : path))
    .flatMap((path) => ['-C', existsSync(join(build.folder, path)) ? build.folder : ROOT, path]);
  const tar = spawn('tar', ['-c', '--mode=u=rwX,go=rX', ...copied]);
  const context = await docker.run(
    'cd "$(mktemp -d)"; mkdir src; tar -xp --no-same-owner -C src; pwd',
    tar.stdout,
  );
  await docker.run(
    `cd ${context}; cat > Dockerfile; docker build --tag ${tag} .; rm -r ${context}`,
    `ARG BASE=${BASE_IMAGE}\nFROM scratch AS build\nCOPY src /src${lastStage}`,
  );
}
