// Both wheels in a venv that is not activated, in a path with spaces, and with an empty PATH.
// It asks PyPI for the client's dependencies, and for the SDK's build backend.

import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';
import { PYTHON_SDK } from '../../support/python.ts';
import { builtWheels, venvWith, type Wheels } from '../../support/wheels.ts';
import { freePortFlags, manifest, run, start } from './installation.ts';

const INSTALL_MS_MAX = 600_000;
const KIT_TEST = `import httpx

def test_the_node_answers(assent_node):
    assert httpx.get(f"{assent_node.url}/readyz").status_code == 200
`;
/** Prints what an installer reads from a wheel, without the differences of spelling and order. */
const DESCRIBE_WHEEL = `import hashlib, json, sys, zipfile
from importlib.metadata import PathDistribution
from packaging.requirements import Requirement

wheel = zipfile.ZipFile(sys.argv[1])
info = next(path for path in zipfile.Path(sys.argv[1]).iterdir() if path.name.endswith(".dist-info"))
package = PathDistribution(info)
fields = package.metadata.json
for name in ("metadata_version", "license_file"):
    fields.pop(name, None)
fields["requires_dist"] = sorted(str(Requirement(each)).lower() for each in package.requires)
fields["provides_extra"].sort()
fields["classifier"].sort()
fields["entry_points"] = sorted([each.group, each.name, each.value] for each in package.entry_points)
fields["files"] = {
    name: hashlib.sha256(wheel.read(name)).hexdigest()
    for name in wheel.namelist()
    if not name.startswith(info.name)
}
print(json.dumps(fields))
`;

const directory = realpathSync(mkdtempSync(join(tmpdir(), 'assent wheels ')));
const emptyFolder = (): string => mkdtempSync(join(directory, 'folder-'));
const WITHOUT_NODE = { PATH: emptyFolder() };
let wheels: Wheels;
let bin: string;

beforeAll(async () => {
  wheels = await builtWheels(directory);
  bin = await venvWith(join(directory, 'my venv'), [wheels.client, 'pytest', 'hatchling']);
  const offline = ['install', '--no-index', '--disable-pip-version-check', wheels.server];
  await run(join(bin, 'pip'), offline, directory, WITHOUT_NODE);
}, INSTALL_MS_MAX);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const assent = (...words: string[]) => run(join(bin, 'assent'), words, directory, WITHOUT_NODE);

function installed(name: RegExp): string {
  const lib = join(bin, '../lib');
  const packages = join(lib, readdirSync(lib)[0]!, 'site-packages');
  return join(packages, readdirSync(packages).find((each) => name.test(each))!);
}

it('a node that is killed by its id restarts with its data', async () => {
  const { flags, url } = await freePortFlags();
  const command = [join(bin, 'assent-node'), '--dev', '--node.dataDir=my data', ...flags];
  const options = { cwd: emptyFolder(), env: WITHOUT_NODE };
  const first = start(command, options);
  await first.says('Ctrl+C');
  const bundledNode = join(installed(/^assent_server$/), 'libexec/node');
  expect(readlinkSync(`/proc/${first.pid}/exe`)).toBe(bundledNode);
  expect(await (await fetch(url)).text()).toContain('/assets/');
  const steps = [{ action: '', compensate: '' }];
  const saga = { gid: 'order-1', trans_type: 'saga', steps, payloads: ['{}'], wait_result: true };
  const submitted = await fetch(`${url}/api/dtmsvr/submit`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(saga),
  });
  expect(await submitted.json()).toMatchObject({ dtm_result: 'SUCCESS' });
  expect(await first.stop('SIGKILL')).toBeNull();

  const second = start(command, options);
  await second.says('Ctrl+C');
  expect(await assent('txn', 'list', '--endpoints', url)).toMatch(/order-1 +saga +succeed/);
  expect(await second.stop('SIGTERM')).toBe(0);
});

it("the README's first workflow survives a kill", async () => {
  const readme = readFileSync(join(PYTHON_SDK, 'README.md'), 'utf8');
  const { flags, url } = await freePortFlags();
  const options = { cwd: emptyFolder(), env: { ...WITHOUT_NODE, ASSENT_URL: url } };
  writeFileSync(join(options.cwd, 'hello.py'), /^# hello\.py$.*?(?=^```)/ms.exec(readme)![0]);
  const node = start([join(bin, 'assent-node'), '--dev', ...flags], options);
  await node.says('Ctrl+C');
  const first = start([join(bin, 'python'), 'hello.py'], options);
  await first.says('Kill me now');
  await expect
    .poll(async () => (await fetch(`${url}/api/dtmsvr/queryWorkflow?gid=hello-1`)).text())
    .toContain('"sleeping"');
  expect(await first.stop('SIGKILL')).toBeNull();
  const output = await run(join(bin, 'python'), ['hello.py'], options.cwd, options.env);
  expect(output.trim()).toBe('Goodbye, WORLD.');
  expect(await node.stop('SIGTERM')).toBe(0);
});

it('the CLI finds its files, and its exit code passes through', async () => {
  expect(await assent('--version')).toContain(manifest(ROOT).version);
  expect(await assent('init', 'a', 'b', 'c')).toContain('assent-cluster/hosts/c');
  await expect(assent('--no-such-flag')).rejects.toMatchObject({ code: 2 });
});

it('the server has the licences of Assent, Node and the dependencies', () => {
  const folder = join(installed(/^assent_server-.*\.dist-info$/), 'licenses');
  expect(readFileSync(join(folder, 'LICENSE'))).toEqual(readFileSync(join(ROOT, 'LICENSE')));
  const licenses = readFileSync(join(folder, 'THIRD-PARTY-LICENSES.txt'), 'utf8');
  for (const name of ['Node.js', 'LevelDB', 'classic-level', 'fastify', 'react'])
    expect(licenses).toContain(`\n## ${name} `);
});

it('both wheels state their licences in valid SPDX', async () => {
  const program = `import sys
from importlib.metadata import metadata
from packaging.licenses import canonicalize_license_expression
print(canonicalize_license_expression(metadata(sys.argv[1])["License-Expression"]), end="")`;
  const stated = (name: string) => run(join(bin, 'python'), ['-c', program, name], directory);
  expect(await stated('assent-client')).toBe('Apache-2.0');
  expect((await stated('assent-server')).split(' AND ')).toEqual(
    expect.arrayContaining(['Apache-2.0', 'BSD-3-Clause', 'MIT']),
  );
});

it("the client's wheel equals that of the SDK's build backend", async () => {
  const folder = emptyFolder();
  await run(join(bin, 'pip'), ['wheel', '--no-deps', '--no-build-isolation', PYTHON_SDK], folder);
  const described = async (wheel: string): Promise<unknown> =>
    JSON.parse(await run(join(bin, 'python'), ['-c', DESCRIBE_WHEEL, wheel], folder));
  const expected = await described(join(folder, basename(wheels.client)));
  expect(expected).toHaveProperty(['files', 'assent/py.typed']);
  expect(await described(wheels.client)).toEqual(expected);
});

describe('the test kit', () => {
  function pytest(env: NodeJS.ProcessEnv, programs = bin): Promise<string> {
    const project = emptyFolder();
    writeFileSync(join(project, 'test_node.py'), KIT_TEST);
    // A folder with the name of the wheel's package is no server.
    mkdirSync(join(project, 'assent_server'));
    return run(join(programs, 'python'), ['-m', 'pytest', '--tb=line'], project, env);
  }

  function failingServer(): string {
    const folder = emptyFolder();
    writeFileSync(join(folder, 'assent-node'), '#!/bin/sh\necho another server\n', { mode: 0o755 });
    return folder;
  }

  it('finds the wheel, and prefers it to the PATH', async () => {
    expect(await pytest({ PATH: failingServer() })).toContain('1 passed');
  });

  it('prefers ASSENT_NODE to the wheel', async () => {
    const env = { ...WITHOUT_NODE, ASSENT_NODE: join(failingServer(), 'assent-node') };
    await expect(pytest(env)).rejects.toHaveProperty(
      'stdout',
      expect.stringContaining('another server'),
    );
  });

  it('without the wheel uses the PATH, or else names the wheel', async () => {
    const programs = await venvWith(emptyFolder(), [wheels.client, 'pytest']);
    await expect(pytest(WITHOUT_NODE, programs)).rejects.toHaveProperty(
      'stdout',
      expect.stringContaining('install the wheel assent-server'),
    );
    const path = emptyFolder();
    symlinkSync(join(bin, 'assent-node'), join(path, 'assent-node'));
    expect(await pytest({ PATH: path }, programs)).toContain('1 passed');
  });
});
