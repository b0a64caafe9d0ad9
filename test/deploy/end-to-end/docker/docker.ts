// A machine with Docker, and the image of the Dockerfile on it.
//
// The box reaches no registry. So a bare Debian with Node 24 stands in for the base image, and a built
// checkout for the first stage. Docker itself builds the last stage.

import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../support/pattern-pages.ts';
import { BOX_ADDRESS, type Box } from '../box/box.ts';
import type { Machine } from '../box/machine.ts';
import { NODE, TOOLS } from '../box/shell.ts';

export const BASE_IMAGE = 'localhost/base';
/** The package in an import, or in a call of what `createRequire` returns. */
const IMPORTED_NAME = /(?<=(?:from |import[ (]|url\)\()')(?:@[\w.-]+\/)?\w[\w.-]*(?=['/])/g;

export interface Build {
  /** It has `dist`. What it lacks is taken from the checkout. */
  readonly folder: string;
  /** Reads a file of its source. */
  readonly read: (path: string) => string;
  /** Its image's packages. Default: those for production, which suffice only for a bundled build. */
  readonly packages?: readonly string[];
}

interface LockedPackage {
  readonly dev?: true;
  readonly link?: true;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
  readonly peerDependencies?: object;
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

function lockedPackages(build: Build): readonly (readonly [string, LockedPackage])[] {
  const lock = JSON.parse(build.read('package-lock.json')) as {
    packages: Record<string, LockedPackage>;
  };
  return Object.entries(lock.packages);
}

/** What `npm ci --omit=dev` would install. */
function productionPackages(build: Build): readonly string[] {
  return lockedPackages(build)
    .filter(([path, { dev, link }]) => path.lastIndexOf('node_modules/') === 0 && !(dev ?? link))
    .map(([path]) => path)
    .filter((path) => existsSync(join(ROOT, path)));
}

/** The checkout's packages that a build of cluster/build.sh loads, because that build is not bundled. */
export function importedPackages(folder: string): readonly string[] {
  const dist = join(folder, 'dist');
  const names = new Set(
    readdirSync(dist, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.js'))
      .flatMap((file) => readFileSync(join(dist, file), 'utf8').match(IMPORTED_NAME) ?? []),
  );
  const locked = lockedPackages(CHECKOUT).filter(([, { link }]) => link !== true);
  const paths: string[] = [];
  // The loop also visits the names that it adds.
  for (const name of names) {
    const own = `node_modules/${name}`;
    for (const [path, one] of locked.filter(([other]) => `${other}/`.startsWith(`${own}/`))) {
      if (path === own && existsSync(join(ROOT, own))) paths.push(own);
      const needs = { ...one.dependencies, ...one.optionalDependencies, ...one.peerDependencies };
      for (const needed of Object.keys(needs)) names.add(needed);
    }
  }
  return paths;
}

export async function buildImage(docker: Machine, tag: string, build = CHECKOUT): Promise<void> {
  const dockerfile = build.read('Dockerfile');
  const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '));
  const { packages = productionPackages(build) } = build;
  const copied = [...lastStage.matchAll(/(?<= \/src\/)\S+/g)]
    .flatMap(([path]) => (path === 'node_modules' ? packages : path))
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
