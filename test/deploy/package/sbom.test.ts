// The SBOM of the npm package and of the archive, read by CycloneDX's own validator and by Syft.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Spec, Validation } from '@cyclonedx/cyclonedx-library';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SBOM } from '../../../scripts/sbom.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { tool } from '../tools.ts';
import { type Manifest, manifest, packagesIn, packedArchive, run } from './installation.ts';

interface Listed {
  readonly name: string;
  readonly version?: string;
  readonly purl: string;
  readonly licenses?: readonly unknown[];
}

const directory = mkdtempSync(join(tmpdir(), 'assent-sbom-'));
const PACKAGE_FOLDER = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;

beforeAll(async () => {
  const tarballs = {
    archive: await packedArchive(directory),
    package: join(directory, `assent-${manifest(ROOT).version}.tgz`),
  };
  for (const [name, path] of Object.entries(tarballs))
    await run('tar', ['-xzf', path, `--one-top-level=${name}`, '--strip-components=1'], directory);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const idOf = ({ name, version }: Manifest | Listed): string => `${name}@${version ?? ''}`;
const textOf = (folder: string): string => readFileSync(join(directory, folder, SBOM), 'utf8');
const listedIn = (folder: string): readonly Listed[] =>
  (JSON.parse(textOf(folder)) as { readonly components: readonly Listed[] }).components;

/** The packages that the source maps of the programs name. */
function mappedPackages(): readonly Manifest[] {
  const dist = join(ROOT, 'dist');
  const folders = readdirSync(dist, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('program.cjs.map'))
    .flatMap((path) => {
      const map = JSON.parse(readFileSync(join(dist, path), 'utf8')) as { sources: string[] };
      return map.sources.flatMap(
        (source) => PACKAGE_FOLDER.exec(join(dist, dirname(path), source)) ?? [],
      );
    });
  return [...new Set(folders)].map(manifest);
}

describe.each(['package', 'archive'])('the SBOM of the %s', (folder) => {
  it('is valid CycloneDX', async () => {
    const validator = new Validation.JsonStrictValidator(Spec.Version.v1dot6);
    expect(await validator.validate(textOf(folder))).toBeNull();
  });

  it('lists the libraries of the programs and of the console, and no build tool', () => {
    const listed = listedIn(folder);
    const ofConsole = ['react', 'uplot', '@tanstack/react-query'].map((name) =>
      manifest(join(ROOT, 'node_modules', name)),
    );
    const ofPrograms = mappedPackages();
    expect(ofPrograms.map(({ name }) => name)).toContain('fastify');
    const ids = listed.map(idOf);
    expect([...ofPrograms, ...ofConsole].map(idOf).filter((id) => !ids.includes(id))).toEqual([]);
    expect(listed.filter(({ name }) => /^(?:esbuild|typescript|vitest)$/.test(name))).toEqual([]);
    expect(listed.filter(({ licenses }) => licenses === undefined)).toEqual([]);
  });

  it('has nothing of the machine or the time of its build', () => {
    expect(textOf(folder)).not.toMatch(/:\/\/|"\/|node_modules|timestamp|serialNumber/);
  });

  it('is found by Syft, which reads every component', async () => {
    const scan = ['scan', `dir:${folder}`, '--override-default-catalogers=sbom-cataloger'];
    const env = { ...process.env, SYFT_CHECK_FOR_APP_UPDATE: 'false' };
    await run(tool('syft'), [...scan, `--output=syft-json=${folder}.json`], directory, env);
    const { artifacts } = JSON.parse(readFileSync(join(directory, `${folder}.json`), 'utf8')) as {
      readonly artifacts: readonly Listed[];
    };
    const found = artifacts.filter(({ licenses }) => licenses?.length === 1);
    expect(found.map(({ purl }) => purl)).toEqual(
      expect.arrayContaining(listedIn(folder).map(({ purl }) => purl)),
    );
  });
});

it('the SBOM of the archive also lists Node, the native code and the drivers', () => {
  const installed = packagesIn(join(directory, 'archive')).map(idOf);
  const ids = listedIn('archive').map(idOf);
  const wanted = [...installed, `node@${process.versions.node}`, 'leveldb@1.20'];
  expect(wanted.filter((id) => !ids.includes(id))).toEqual([]);
});
