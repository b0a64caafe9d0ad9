// A Go, a Python and a Java JWT library verify the calls of a real node. Needs a build and the toolchains.
//
// Each program in signatures/ gets the algorithm and a JWKS file, and reads lines of `TOKEN ORIGIN METHOD PATH BODY`.
// For each it prints `GID BRANCH OP`, or `rejected`.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { initialKeys, keysText } from '../../../src/cli/init/signing-keys.ts';
import { createClient, RefusedError } from '../../../src/client/index.ts';
import { type Algorithm, parseKeys, serviceKeys } from '../../../src/shared/signature/keys.ts';
import { LocalCluster } from '../../support/local-cluster.ts';

type Call = Readonly<Record<'token' | 'origin' | 'method' | 'path' | 'body', string>>;

const folder = mkdtempSync(join(tmpdir(), 'assent-signatures-'));

function run(command: string, args: readonly string[], input = ''): string {
  return execFileSync(command, args, {
    cwd: join(import.meta.dirname, 'signatures'),
    input,
    stdio: 'pipe',
    encoding: 'utf8',
    timeout: 600_000,
    env: {
      ...process.env,
      GOFLAGS: '-mod=readonly -buildvcs=false',
      GOTOOLCHAIN: 'local',
      GOWORK: 'off',
    },
  });
}

/** The command of each. All are built first, because a signature expires. */
function buildVerifiers(): Readonly<Record<string, readonly [string, ...string[]]>> {
  const [go, python] = [join(folder, 'verify'), join(folder, 'venv/bin/python')];
  run('go', ['build', '-C', 'go', '-o', go, '.']);
  run('python3', ['-m', 'venv', join(folder, 'venv')]);
  run(python, ['-m', 'pip', 'install', '--quiet', '-r', 'python/requirements.txt']);
  const maven = ['--quiet', '--batch-mode', '--file', 'java/pom.xml', `-Dinterop.out=${folder}`];
  run('mvn', [...maven, 'dependency:copy-dependencies']);
  return {
    'golang-jwt': [go],
    PyJWT: [python, '-B', 'python/verify.py'],
    jose4j: ['java', '-cp', join(folder, 'dependency/*'), 'java/Verify.java'],
  };
}

/** Of a saga whose only step is refused. */
async function callsOfSaga(endpoint: string): Promise<readonly Call[]> {
  const calls: Call[] = [];
  const service = createServer((request, response) => {
    void text(request).then((body) => {
      const { method = '', url: path = '', headers } = request;
      calls.push({ token: String(headers['assent-signature']), origin, method, path, body });
      response
        .writeHead(path.startsWith('/charge') ? 409 : 200, { 'assent-barrier': 'none' })
        .end();
    });
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  try {
    const saga = createClient({ endpoints: [endpoint] }).saga({ gid: 'g', waitResult: true });
    saga.add({ action: `${origin}/charge`, compensate: `${origin}/refund`, payload: { é: 5 } });
    await assert.rejects(saga.submit(), RefusedError);
    return calls;
  } finally {
    service.closeAllConnections();
    service.close();
  }
}

async function check(algorithm: Algorithm, verifiers: ReturnType<typeof buildVerifiers>) {
  const cluster = await LocalCluster.create({ nodes: 1 });
  try {
    const [keysFile, serviceFile] = [join(folder, 'keys.json'), join(folder, 'service.json')];
    const keys = initialKeys(algorithm);
    writeFileSync(keysFile, keysText(keys), { mode: 0o600 });
    const { url, settings } = cluster.node(1);
    settings['participants.signingKeysFile'] = keysFile;
    await cluster.startAll();
    const [charge, refund] = await callsOfSaga(url);
    assert.ok(charge && refund);
    writeFileSync(
      serviceFile,
      algorithm === 'EdDSA'
        ? await (await fetch(`${url}/v1/signing-keys`)).text()
        : keysText(serviceKeys(parseKeys(keys), [charge.origin])),
    );
    const signatureOfOther = charge.token.replace(/.*\./, '');
    const cases: readonly (readonly [Call, string])[] = [
      [charge, 'g 01 action'],
      [refund, 'g 01 compensate'],
      [{ ...refund, body: '{"é":1000000}' }, 'rejected'],
      [{ ...refund, token: charge.token }, 'rejected'],
      [{ ...refund, origin: 'http://other' }, 'rejected'],
      [{ ...refund, token: refund.token.replace(/[^.]*$/, signatureOfOther) }, 'rejected'],
    ];
    const input = cases.map(([call]) => `${Object.values(call).join(' ')}\n`).join('');
    const expected = cases.map(([, verdict]) => `${verdict}\n`).join('');
    for (const [name, [command, ...args]] of Object.entries(verifiers)) {
      assert.equal(run(command, [...args, algorithm, serviceFile], input), expected);
      console.log(`${name}, ${algorithm}: all ${cases.length} verdicts are right`);
    }
  } finally {
    await cluster.destroy();
  }
}

try {
  const verifiers = buildVerifiers();
  await check('HS256', verifiers);
  await check('EdDSA', verifiers);
} finally {
  rmSync(folder, { recursive: true });
}
