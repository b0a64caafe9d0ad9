// assent signing-key init, with the programs and the nodes that read its two files.

import { execFileSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { SYSTEM_CLOCK } from '../../../src/client/core/clock.ts';
import { SignatureVerifier } from '../../../src/client/signature/verifier.ts';
import { workerSignerOf } from '../../../src/client/signature/worker-signer.ts';
import { parseKeys } from '../../../src/shared/signature/keys.ts';
import { SIGNATURE_HEADER, signerOf } from '../../../src/shared/signature/token.ts';
import { assent, assertFits, launch, modeAfterRedirect } from '../../support/command.ts';

const [SHOP, BANK] = ['http://shop', 'http://bank'];
const BRANCH = { gid: 'g', transactionType: 'workflow', branchId: 'pay', op: 'action' };
const CALL = { ...BRANCH, method: 'POST', path: '/pay', body: '5' };

beforeEach(() => {
  const [before, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), 'assent-keys-'))];
  process.chdir(folder);
  onTestFinished(() => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });
});

const run = (line: string) => assent(`signing-key ${line}`, {});
const read = (file: string): string => readFileSync(file, 'utf8');

function signedByProgram(file: string, origin: string): string | undefined {
  return workerSignerOf({ file }, SYSTEM_CLOCK)({ ...CALL, origin })[SIGNATURE_HEADER];
}

function signedByNode(origin: string): string {
  const sign = signerOf(parseKeys(read('cluster-keys.json'))[0]!, 'cluster');
  return sign({ ...CALL, origin, principals: ['shop'] }, Date.now());
}

async function callersAt(audience: string, file: string, signature: string | undefined) {
  const verifier = new SignatureVerifier({ keys: { file }, audience, callers: ['shop'] });
  return (await verifier.verify({ method: 'POST', url: '/pay', body: '5', signature })).callers;
}

it("a program's file signs its own calls, and verifies those and the nodes'", async () => {
  assertFits((await run(`init shop --audience ${SHOP} --json`)).stdout, ['signingKeys']);
  for (const signature of [signedByProgram('shop-keys.json', SHOP), signedByNode(SHOP)])
    expect(await callersAt(SHOP, 'shop-keys.json', signature)).toEqual(['shop']);
  for (const file of ['cluster-keys.json', 'shop-keys.json'])
    expect(statSync(file).mode & 0o077).toBe(0);
});

it('TK4: it signs for another service only if it was exported for that service too', async () => {
  await run(`init shop --audience ${SHOP}`);
  await run(`init bank --audience ${BANK}`);
  const callBank = () => callersAt(BANK, 'bank-keys.json', signedByProgram('shop-keys.json', BANK));
  await expect(callBank()).rejects.toThrow('the signing key is not known');
  const forged = signedByProgram('shop-keys.json', BANK);
  await expect(callersAt(SHOP, 'shop-keys.json', forged)).rejects.toThrow('not in the audience');
  const both = await run(`export cluster-keys.json --worker shop --audience ${SHOP},${BANK}`);
  writeFileSync('shop-keys.json', both.stdout);
  expect(await callBank()).toEqual(['shop']);
});

it('instances with the exports from before and after a rotation accept each other', async () => {
  await run(`init shop --audience ${SHOP}`);
  await run('rotate cluster-keys.json');
  const { stdout } = await run(`export cluster-keys.json --worker shop --audience ${SHOP}`);
  writeFileSync('new.json', stdout);
  for (const [from, to] of [
    ['shop-keys.json', 'new.json'],
    ['new.json', 'shop-keys.json'],
  ] as const)
    expect(await callersAt(SHOP, to, signedByProgram(from, SHOP))).toEqual(['shop']);
});

it('overwrites nothing, and writes nowhere else', async () => {
  await run(`init shop --audience ${SHOP}`);
  const before = ['cluster-keys.json', 'shop-keys.json'].map(read);
  expect((await run(`init shop --audience ${BANK}`)).stderr).toContain('already exists');
  expect((await run(`init cluster --audience ${BANK}`)).stderr).toContain('another name');
  expect((await run(`init ../shop --audience ${BANK}`)).code).toBe(2);
  expect(['cluster-keys.json', 'shop-keys.json'].map(read)).toEqual(before);
});

it("puts no new keys for the nodes beside a program's older file", async () => {
  await run(`init shop --audience ${SHOP}`);
  rmSync('cluster-keys.json');
  expect((await run(`init shop --audience ${SHOP}`)).stderr).toContain('already exists');
  expect(readdirSync('.')).toEqual(['shop-keys.json']);
});

it("says that a program's file is not the nodes'", async () => {
  await run(`init shop --audience ${SHOP}`);
  expect((await run(`export shop-keys.json --audience ${SHOP}`)).stderr).toContain(
    "it has a program's keys",
  );
});

it.each([
  ['HS256', 0o644, 0o600],
  ['HS256', 0o640, 0o640],
  ['EdDSA', 0o644, 0o644],
])('an export of %s keys leaves a file of the mode %i with the mode %i', async (alg, from, to) => {
  await run(`create keys.json --algorithm ${alg}`);
  const line = `signing-key export keys.json --audience ${SHOP}`;
  expect(await modeAfterRedirect(line, {}, from)).toBe(to);
});

it('an export leaves the mode of a named pipe, as of any device', async () => {
  await run('create keys.json');
  execFileSync('mkfifo', ['-m', '666', 'pipe']);
  const fd = openSync('pipe', 'r+');
  onTestFinished(() => closeSync(fd));
  const { code } = await launch(`signing-key export keys.json --audience ${SHOP}`, {}, { fd })
    .ended;
  expect([code, statSync('pipe').mode & 0o777]).toEqual([0, 0o666]);
});

it('says why a public key, or an export without a name, cannot sign', async () => {
  await run('create plain.json');
  writeFileSync('service.json', (await run(`export plain.json --audience ${SHOP}`)).stdout);
  expect(() => signedByProgram('service.json', SHOP)).toThrow('--worker NAME');
  await run('create cluster-keys.json --algorithm EdDSA');
  expect((await run(`init shop --audience ${SHOP}`)).stderr).toContain('HS256');
  expect(existsSync('shop-keys.json')).toBe(false);
});

it("tells a program that it has been given the nodes' keys", async () => {
  await run(`init shop --audience ${SHOP}`);
  expect(() => signedByProgram('cluster-keys.json', SHOP)).toThrow("the nodes' keys");
});

it('exports the keys of every origin in the audience', async () => {
  await run(`init shop --audience ${SHOP},${BANK}`);
  await run(`init bank --audience ${BANK}`);
  const signature = signedByProgram('shop-keys.json', BANK);
  expect(await callersAt(BANK, 'bank-keys.json', signature)).toEqual(['shop']);
});

it('rejects a name that only begins like that of a token, and creates no file', async () => {
  expect((await run(`init shop/../bank --audience ${SHOP}`)).code).toBe(2);
  expect(readdirSync('.')).toEqual([]);
});

it.each([
  ["are a worker's own", ['create keys.json --worker bank --algorithm HS256']],
  ['are changing to EdDSA', ['create keys.json', 'rotate keys.json --algorithm EdDSA']],
])('exports nothing for a program from keys that %s', async (_, lines) => {
  for (const line of lines) expect((await run(line)).code).toBe(0);
  const { stdout, stderr } = await run(`export keys.json --worker shop --audience ${SHOP}`);
  expect([stdout, stderr]).toEqual(['', expect.stringContaining('NOT_POSSIBLE')]);
});
