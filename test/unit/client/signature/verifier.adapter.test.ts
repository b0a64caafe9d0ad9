import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  branchHandler,
  type SignatureOptions,
  SignatureVerifier,
} from '../../../../src/client/index.ts';
import {
  generateKey,
  type Jwk,
  parseKeys,
  publicKeys,
} from '../../../../src/shared/signature/keys.ts';
import { type SignedCall, signerOf } from '../../../../src/shared/signature/token.ts';
import { listen, MOUNTS, PREFIX } from '../../../support/frameworks.ts';

const KEY = generateKey();
const QUERY = '?branch_id=01&gid=g&op=compensate&trans_type=saga';
const BODY = '{"cents": 5}';
const open = (...keys: Jwk[]) => publicKeys(parseKeys({ keys }));
const OPTIONS = { keys: open(KEY), audience: 'https://bank', callers: ['orders'] };

function signed(call: Partial<SignedCall> = {}, key = KEY) {
  const whole: SignedCall = {
    principals: ['orders'],
    origin: 'https://bank:443',
    method: 'POST',
    path: `${PREFIX}/refund${QUERY}`,
    gid: 'g',
    transactionType: 'saga',
    branchId: '01',
    op: 'compensate',
    body: BODY,
    ...call,
  };
  const signature = signerOf(parseKeys({ keys: [key] })[0]!, 'c')(whole, Date.now());
  return { method: whole.method, url: whole.path, body: whole.body as string, signature };
}

describe.each(MOUNTS)('routes in %s', (name, mount) => {
  const isParsed = name.includes('express.json');

  async function bank() {
    const served: unknown[] = [];
    const refund = branchHandler(({ gid, op }, payload) => void served.push([gid, op, payload]));
    const serveCallback = async () => {
      served.push('callback');
      return { status: 200, headers: {}, body: '' };
    };
    const routes = { '/refund': refund, '/callback': { serveCallback } };
    const origin = await listen(await mount(routes, { signature: OPTIONS }));
    const send = async ({ url, body, signature }: ReturnType<typeof signed>) => {
      const headers = { 'content-type': 'application/json', 'assent-signature': signature };
      const response = await fetch(origin + url, { method: 'POST', headers, body });
      return `${response.status} ${await response.text()}`;
    };
    return { served, send };
  }

  it('verify callbacks', async () => {
    const { served, send } = await bank();
    const call = signed({ path: `${PREFIX}/callback${QUERY}` });
    expect(await send({ ...call, signature: '' })).toMatch(/^401/);
    expect(await send(call)).toMatch(/^200/);
    expect(served).toEqual(['callback']);
  });

  it(
    isParsed ? 'say that the bytes are lost' : 'serve what was signed, and nothing else',
    async () => {
      const { served, send } = await bank();
      if (isParsed) {
        expect(await send(signed())).toMatch(/^500.*before the body parser/);
        expect(served).toEqual([]);
        return;
      }
      const otherGid = `${PREFIX}/refund?gid=other&${QUERY.slice(1)}`;
      expect(await send({ ...signed(), signature: '' })).toMatch(/^401.*no Assent-Signature/);
      expect(await send({ ...signed(), body: '{"cents":1000000}' })).toMatch(/^401.*another body/);
      expect(await send(signed({ path: otherGid }))).toMatch(/^401.*another gid/);
      expect(await send(signed({ principals: ['FAILURE'] }))).toMatch(
        /^401.*"failure is not among/,
      );
      expect(served).toEqual([]);
      expect(await send(signed())).toMatch(/^200/);
      expect(await send(signed({ path: `${PREFIX}/refund` }))).toMatch(/^200/);
      expect(served).toEqual(Array(2).fill(['g', 'compensate', { cents: 5 }]));
    },
  );
});

function verifierOf(options: Partial<SignatureOptions>) {
  const clock = { ms: 0, nowMs: () => clock.ms, wallMs: Date.now };
  const verifier = new SignatureVerifier({ ...OPTIONS, ...options }, clock);
  const accepts = (key: Jwk, call = {}) =>
    verifier.verify(signed(call, key)).then(
      () => true,
      (error: unknown) => (error as Error).message,
    );
  return { clock, verifier, accepts };
}

it('gives the signed branch and its callers, also behind a proxy that strips a prefix', async () => {
  const { verifier } = verifierOf({ strippedPrefix: PREFIX });
  const request = { ...signed(), url: `/refund${QUERY}` };
  expect(await verifier.verify(request)).toMatchObject({
    branch: { gid: 'g', branchId: '01', op: 'compensate' },
    callers: ['orders'],
  });
  await expect(verifier.verify({ ...request, body: undefined as never })).rejects.toThrow(
    /not parsed/,
  );
});

it("a worker's key speaks only for the name under which it is listed", async () => {
  const ads = { ...generateKey('EdDSA', 'orders'), kid: 'same' };
  const orders = { ...generateKey('EdDSA', 'orders'), kid: 'same' };
  const { accepts } = verifierOf({ workerKeys: { ads: open(ads), orders: open(orders) } });
  expect(await accepts(ads)).toMatch(/signs only for ads/);
  expect(await accepts(orders)).toBe(true);
});

it('follows a rotation in a file, and outlives a broken one', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'keys-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warning.mockRestore());
  const file = join(directory, 'keys.json');
  writeFileSync(file, JSON.stringify(open(KEY)));
  const { clock, accepts } = verifierOf({ keys: { file } });
  const next = generateKey();
  const after = async (text: string | Buffer) => {
    writeFileSync(file, text);
    clock.ms += 1_000;
    return [await accepts(KEY), await accepts(next)];
  };
  expect(await after(JSON.stringify(open(KEY, next)))).toEqual([true, true]);
  expect(await after('{"keys":')).toEqual([true, true]);
  expect(warning).toHaveBeenCalledOnce();
  expect(await after(JSON.stringify(open(next)))).toEqual(['the signing key is not known', true]);
  const ofPowerShell = Buffer.from(`\ufeff${JSON.stringify(open(KEY))}\r\n`, 'utf16le');
  expect(await after(ofPowerShell)).toEqual([true, 'the signing key is not known']);
});

it('fetches a new key at most once a second, and drops a removed one within a minute', async () => {
  let keys = [KEY];
  let requests = 0;
  const url = await listen((_request, response) => {
    requests += 1;
    response.end(JSON.stringify(open(...keys)));
  });
  const broken = await listen((_request, response) => void response.writeHead(503).end());
  const { clock, accepts } = verifierOf({ keys: { url: [broken, url] } });
  const next = generateKey();
  expect(await Promise.all([accepts(KEY), accepts(KEY)])).toEqual([true, true]);
  keys = [next, KEY];
  expect(await accepts(next)).toMatch(/not known/);
  expect(requests).toBe(1);
  clock.ms += 1_000;
  expect(await accepts(next)).toBe(true);
  keys = [next];
  clock.ms += 60_000;
  expect(await accepts(KEY)).toMatch(/not known/);
  expect(requests).toBe(3);
});

it.each<[object, RegExp]>([
  [{ callers: undefined }, /signature.callers must be a list/],
  [{ callers: [] }, /signature.callers must be a list/],
  [{ audience: 'bank' }, /signature.audience must be the origin/],
  [{ audience: 'https://bank/internal' }, /signature.audience must be the origin/],
  [{ keys: undefined }, /signature.keys must be/],
  [{ keys: { file: '/nowhere/keys.json' } }, /signature.keys \(.*\) cannot be used: ENOENT/],
  [{ keys: { url: 'assent:36789' } }, /must be an HTTP URL/],
  [{ caller: 'orders' }, /unknown field "caller"/],
])('refuses the options %j', (options, why) => {
  expect(() => verifierOf(options)).toThrow(why);
});
