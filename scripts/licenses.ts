// The licences of the packages that are shipped, as one text.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface NpmPackage {
  readonly name: string;
  readonly version: string;
  /** An SPDX identifier or expression. */
  readonly license: string | undefined;
}

export const BUNDLED_LICENSES = 'dist/THIRD-PARTY-LICENSES.txt';
/** Vite writes it, with the same headings. */
const CONSOLE_LICENSES = 'dist/console/THIRD-PARTY-LICENSES.txt';

const NO_IDENTIFIER = 'see below';
const HEADING = /^## (\S+) - (\d+\.\d+\.\d\S*)(?: \((.+)\))?$/gm;
const LEGAL_FILE = /^(?:licen[cs]e|copying|notice)/i;

export function licenseSection(title: string, text: string): string {
  return `## ${title}\n\n${text.trim()}\n\n`;
}

function sectionOf(folder: string): string {
  const { name, version, license } = JSON.parse(
    readFileSync(join(folder, 'package.json'), 'utf8'),
  ) as { readonly name: string; readonly version: string; readonly license?: unknown };
  const texts = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && LEGAL_FILE.test(entry.name))
    .map((entry) => readFileSync(join(folder, entry.name), 'utf8'));
  if (typeof license !== 'string' && texts.length === 0) {
    throw new Error(`${name} ${version} states no licence, and cannot be shipped`);
  }
  const title = `${name} - ${version} (${typeof license === 'string' ? license : NO_IDENTIFIER})`;
  return licenseSection(title, texts.join('\n') || 'The package has no licence file.');
}

/** `folders`: of packages. */
export function licensesText(folders: readonly string[]): string {
  return [...new Set(folders.map(sectionOf))].sort().join('');
}

/** The licences of all bundled packages, from the build in the folder `root`. */
export function bundledLicensesText(root: string): string {
  return [BUNDLED_LICENSES, CONSOLE_LICENSES]
    .map((path) => readFileSync(join(root, path), 'utf8'))
    .join('');
}

/** The packages that have a section in a text of licences. */
export function packagesListedIn(text: string): readonly NpmPackage[] {
  return [...text.matchAll(HEADING)].map(([, name = '', version = '', license]) => ({
    name,
    version,
    license: license === NO_IDENTIFIER ? undefined : license,
  }));
}

/** The titles of the sections in a text of licences, also of software that is no npm package. */
export function titlesIn(text: string): readonly string[] {
  return [...new Set(text.match(/(?<=^## )(?:\S+ - \d\S*|\w+) \(.*\)$/gm))];
}

/** The SPDX expression of a distribution with its `own` licence, and the software in a text of licences. */
export function licenseExpression(own: string, text: string): string {
  const others = titlesIn(text).map((title) => {
    const license = title.slice(title.indexOf('(') + 1, -1);
    if (license === NO_IDENTIFIER) return 'LicenseRef-Third-Party';
    return /^[^(].* /.test(license) ? `(${license})` : license;
  });
  return [...new Set([own, ...others.toSorted()])].join(' AND ');
}
