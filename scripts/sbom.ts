// A CycloneDX SBOM of what is shipped. Scanners cannot see a bundled library, because its
// package.json is left behind. There is no timestamp or serial number, so builds are reproducible.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './bundle.ts';
import type { NpmPackage } from './licenses.ts';

/** Scanners find it by its suffix. */
export const SBOM = 'dist/assent.cdx.json';

export interface Component {
  readonly type: 'application' | 'library';
  readonly name: string;
  readonly version?: string;
  readonly purl: string;
  readonly cpe?: string;
  /** An SPDX identifier or expression. */
  readonly license: string | undefined;
}

export function npmComponent({ name, version, license }: NpmPackage): Component {
  const path = name.split('/').map(encodeURIComponent).join('/');
  const purl = `pkg:npm/${path}@${encodeURIComponent(version)}`;
  return { type: 'library', name, version, purl, license };
}

function encoded({ license, ...component }: Component): object {
  const described = { 'bom-ref': component.purl, ...component };
  if (license === undefined) return described;
  const choice = license.includes(' ') ? { expression: license } : { license: { id: license } };
  return { ...described, licenses: [choice] };
}

/** `components` may have duplicates, and any order. */
export function sbomText(components: readonly Component[]): string {
  const { name, version, license } = JSON.parse(
    readFileSync(join(ROOT, 'package.json'), 'utf8'),
  ) as NpmPackage;
  // Not an npm purl: scanners would match it with whichever public package has this name.
  const purl = `pkg:generic/${name}@${version}`;
  const unique = [...new Map(components.map((one) => [one.purl, one])).values()].sort((a, b) =>
    a.purl < b.purl ? -1 : 1,
  );
  const bom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: encoded({ type: 'application', name, version, purl, license }) },
    components: unique.map(encoded),
    dependencies: [{ ref: purl, dependsOn: unique.map((one) => one.purl) }],
  };
  return `${JSON.stringify(bom, null, 2)}\n`;
}
