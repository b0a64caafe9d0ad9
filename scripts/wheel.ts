// Writes a Python wheel, so that a release needs no Python. The format is specified at
// https://packaging.python.org/en/latest/specifications/binary-distribution-format/

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ZippableFile, zipSync } from 'fflate';

const ZIP_OS_UNIX = 3;
const REGULAR_FILE = 0o100644;
const EXECUTABLE_FILE = 0o100755;

export interface WheelFile {
  /** In the wheel. */
  readonly path: string;
  readonly content: Buffer;
  readonly isExecutable?: boolean;
}

export interface Wheel {
  readonly name: string;
  /** In the normal form of PEP 440. */
  readonly version: string;
  /** A platform tag, or `any`. */
  readonly platform: string;
  /** Further lines of METADATA. */
  readonly metadata: readonly string[];
  /** In Markdown. */
  readonly description: string;
  /** By group, and then by name. */
  readonly entryPoints: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** In SPDX's syntax, for everything in the wheel. */
  readonly licenseExpression: string;
  /** Paths on this machine. */
  readonly licenses: readonly string[];
  readonly files: readonly WheelFile[];
}

/** The files in `folder`, at `prefix` in the wheel. `excluded` is tested on their relative paths. */
export function filesIn(folder: string, prefix: string, excluded: RegExp): readonly WheelFile[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => !excluded.test(path) && statSync(join(folder, path)).isFile())
    .toSorted()
    .map((path) => ({
      path: `${prefix}/${path}`,
      content: readFileSync(join(folder, path)),
      isExecutable: (statSync(join(folder, path)).mode & 0o100) !== 0,
    }));
}

function textFile(path: string, lines: readonly string[]): WheelFile {
  return { path, content: Buffer.from(`${lines.join('\n')}\n`) };
}

function distInfoFiles(wheel: Wheel, folder: string, tag: string): readonly WheelFile[] {
  return [
    ...wheel.licenses.map((path) => ({
      path: `${folder}/licenses/${basename(path)}`,
      content: readFileSync(path),
    })),
    textFile(`${folder}/METADATA`, [
      'Metadata-Version: 2.4',
      `Name: ${wheel.name}`,
      `Version: ${wheel.version}`,
      ...wheel.metadata,
      `License-Expression: ${wheel.licenseExpression}`,
      ...wheel.licenses.map((path) => `License-File: ${basename(path)}`),
      'Description-Content-Type: text/markdown',
      '',
      wheel.description.trimEnd(),
    ]),
    textFile(`${folder}/WHEEL`, [
      'Wheel-Version: 1.0',
      'Generator: assent',
      `Root-Is-Purelib: ${String(wheel.platform === 'any')}`,
      `Tag: ${tag}`,
    ]),
    textFile(
      `${folder}/entry_points.txt`,
      Object.entries(wheel.entryPoints).flatMap(([group, points]) => [
        `[${group}]`,
        ...Object.entries(points).map(([name, target]) => `${name} = ${target}`),
      ]),
    ),
  ];
}

function recordLine({ path, content }: WheelFile): string {
  const field = /[",]/.test(path) ? `"${path.replaceAll('"', '""')}"` : path;
  const hash = createHash('sha256').update(content).digest('base64url');
  return `${field},sha256=${hash},${content.length}`;
}

function zipEntry({ path, content, isExecutable }: WheelFile): [string, ZippableFile] {
  // Installers take the executable bit from the upper half of the external attributes.
  const attrs = (isExecutable === true ? EXECUTABLE_FILE : REGULAR_FILE) * 2 ** 16;
  return [path, [content, { os: ZIP_OS_UNIX, attrs }]];
}

/** Returns the path of the wheel, which it writes into the folder `to`. */
export function writeWheel(wheel: Wheel, to: string): string {
  const stem = `${wheel.name.replaceAll('-', '_')}-${wheel.version}`;
  const tag = `py3-none-${wheel.platform}`;
  const files = [...wheel.files, ...distInfoFiles(wheel, `${stem}.dist-info`, tag)];
  const recordPath = `${stem}.dist-info/RECORD`;
  const record = textFile(recordPath, [...files.map(recordLine), `${recordPath},,`]);
  // A fixed time, so that equal files give an equal wheel.
  const options = { mtime: new Date(2020, 0, 1) };
  const path = join(to, `${stem}-${tag}.whl`);
  writeFileSync(path, zipSync(Object.fromEntries([...files, record].map(zipEntry)), options));
  return path;
}
