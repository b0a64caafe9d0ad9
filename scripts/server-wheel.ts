// The wheel `assent-server`: the programs of the release archive, for pip.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from './bundle.ts';
import { licenseExpression } from './licenses.ts';
import { manylinuxTag, symbolVersionsOf } from './manylinux.ts';
import { filesIn, writeWheel } from './wheel.ts';

const PACKAGE = 'assent_server';
const THIRD_PARTY_LICENSES = 'THIRD-PARTY-LICENSES.txt';
const LICENSES = ['LICENSE', THIRD_PARTY_LICENSES];
/** What the programs never read. Binaries for musl would also contradict the platform tag. */
const UNUSED = /^(?:bin|docs|examples|sdk)\/|^(?!package\.json$)[^/]+$|\.musl\.node$/;
const DESCRIPTION = `Assent is a Raft-replicated distributed transaction manager.

This wheel has its server \`assent-node\`, its CLI \`assent\`, and Node.js ${process.versions.node}, which runs both.
Start a node for development with \`assent-node --dev\`. The Python SDK is \`assent-client\`.`;

/** `1.0.0-rc.5` is `1.0.0rc5` in PEP 440. */
function pythonVersion(version: string): string {
  const converted = version.replace('-rc.', 'rc');
  if (!/^\d+\.\d+\.\d+(?:rc\d+)?$/.test(converted)) {
    throw new Error(`the version ${version} has no equivalent for a wheel`);
  }
  return converted;
}

/** Returns the path of the wheel, which it writes into the folder `to`. */
export function makeServerWheel(archive: string, to: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-wheel-'));
  try {
    execFileSync('tar', ['-xzf', archive, '-C', folder, '--strip-components=1']);
    const { version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
      readonly version: string;
      readonly license: string;
    };
    const ofOthers = readFileSync(join(folder, THIRD_PARTY_LICENSES), 'utf8');
    const files = filesIn(folder, PACKAGE, UNUSED);
    const symbolVersions = files
      .filter(({ content }) => content.toString('latin1', 0, 4) === '\x7fELF')
      .flatMap(({ path }) => symbolVersionsOf(join(folder, path.slice(PACKAGE.length))));
    const launcher = readFileSync(join(ROOT, 'scripts/assent_server.py'));
    return writeWheel(
      {
        name: 'assent-server',
        version: pythonVersion(version),
        platform: manylinuxTag(symbolVersions, process.arch),
        metadata: ['Summary: The server and the CLI of Assent', 'Requires-Python: >=3.10'],
        description: DESCRIPTION,
        entryPoints: {
          console_scripts: { assent: `${PACKAGE}:exec_cli`, 'assent-node': `${PACKAGE}:exec_node` },
        },
        licenseExpression: licenseExpression(license, ofOthers),
        licenses: LICENSES.map((name) => join(folder, name)),
        files: [{ path: `${PACKAGE}/__init__.py`, content: launcher }, ...files],
      },
      to,
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
