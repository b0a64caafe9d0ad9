import { decodeJwt, decodeProtectedHeader, importJWK, jwtVerify, SignJWT } from 'jose';
import { describe, expect, it } from 'vitest';
import { targetNameOf } from '../../../../src/engine/transaction/index.ts';
import {
  generateKey,
  isOrigin,
  type Jwk,
  parseKeys,
  parseVerifyingKeys,
  publicKeys,
  serviceKeys,
} from '../../../../src/shared/signature/keys.ts';
import {
  type SignedCall,
  signerOf,
  type VerifyOptions,
  verifySignature,
} from '../../../../src/shared/signature/token.ts';

const NOW_MS = 1_800_000_000_000;
const CALL: SignedCall = {
  principals: ['orders'],
  origin: 'https://bank',
  method: 'POST',
  path: '/refund?gid=g',
  gid: 'g',
  transactionType: 'saga',
  branchId: '01',
  op: 'compensate',
  body: '{"cents":5}',
};

function signed(jwk: Jwk, call: Partial<SignedCall> = {}): string {
  return signerOf(parseKeys({ keys: [jwk] })[0]!, 'assent')({ ...CALL, ...call }, NOW_MS);
}

const exported = (jwk: Jwk, ...origins: string[]) =>
  serviceKeys(parseKeys({ keys: [jwk] }), origins).keys;

function problem(token: string | undefined, jwk: Jwk, expected: Partial<VerifyOptions> = {}) {
  const { method, path, body } = CALL;
  const keys = parseVerifyingKeys({
    keys: [generateKey(), jwk].flatMap((one) => exported(one, CALL.origin)),
  });
  const usual = { keys, audience: [CALL.origin], callers: ['orders'], method, path, body };
  const verdict = verifySignature(token, { ...usual, nowMs: NOW_MS, ...expected });
  return 'problem' in verdict ? verdict.problem : undefined;
}

describe.each(['EdDSA', 'HS256'] as const)('a signature with %s', (alg) => {
  const jwk = generateKey(alg);

  it('is a JWT that jose verifies', async () => {
    const key = exported(jwk, CALL.origin)[0]!;
    const { payload } = await jwtVerify(signed(jwk), await importJWK(key), {
      audience: CALL.origin,
      currentDate: new Date(NOW_MS),
    });
    expect(payload).toMatchObject({ sub: 'orders', gid: 'g', branch_id: '01', op: 'compensate' });
    expect(payload).not.toHaveProperty('others');
    expect(problem(signed(jwk), jwk)).toBeUndefined();
  });

  it.each<[Partial<VerifyOptions>, RegExp]>([
    [{ audience: ['https://shop'] }, /signed for https:\/\/bank/],
    [{ method: 'GET' }, /another method/],
    [{ path: '/refund?gid=h' }, /another path/],
    [{ body: '{"cents":500}' }, /another body/],
    [{ body: '' }, /another body/],
    [{ nowMs: NOW_MS + 361_000 }, /expired/],
    [{ nowMs: NOW_MS - 61_000 }, /future/],
    [{ callers: ['billing'] }, /orders is not among/],
  ])('does not hold for %j', (expected, why) => {
    expect(problem(signed(jwk), jwk, expected)).toMatch(why);
  });

  it('needs every principal to be allowed (TK3)', () => {
    const token = signed(jwk, { principals: ['orders', 'ads'] });
    expect(problem(token, jwk)).toMatch(/ads is not among/);
    expect(problem(token, jwk, { callers: ['ads', 'orders'] })).toBeUndefined();
    const nameless = signed(jwk, { principals: undefined });
    expect(problem(nameless, jwk)).toMatch(/names no caller/);
    expect(problem(nameless, jwk, { callers: 'any' })).toBeUndefined();
  });

  it('lets the key of a worker speak for that worker alone (TK2)', () => {
    const ads = generateKey(alg, 'ads');
    expect(problem(signed(ads), ads, { callers: 'any' })).toMatch(/signs only for ads/);
  });

  it('rejects other keys, and what is no signature', () => {
    expect(problem(signed(generateKey(alg)), jwk)).toMatch(/not known/);
    const forged = signed(jwk).replace(/[^.]*$/, signed(generateKey(alg)).split('.')[2]!);
    expect(problem(forged, jwk)).toMatch(/not made with/);
    expect(problem(signed(jwk).slice(0, -4), jwk)).toMatch(/not made with/);
    expect(problem(undefined, jwk)).toMatch(/no Assent-Signature/);
    for (const text of ['x', 'a.b.c', 'bnVsbA.e30.e30']) {
      expect(problem(text, jwk)).toMatch(/malformed/);
    }
  });
});

it('does not take a public key for a secret (TK1)', async () => {
  const jwk = generateKey();
  const token = await new SignJWT({})
    .setProtectedHeader({ alg: 'HS256', kid: jwk.kid, typ: 'JWT' })
    .sign(Buffer.from(jwk.x!, 'base64url'));
  expect(problem(token, jwk)).toMatch(/not made with/);
});

describe('the HS256 key of a service (TK4)', () => {
  const root = generateKey('HS256');
  const [bank, ads] = exported(root, 'HTTPS://bank:443/', 'https://ads') as [Jwk, Jwk];
  const forgedWith = async ({ k }: Jwk, kid: string) =>
    new SignJWT(decodeJwt(signed(root)))
      .setProtectedHeader({ alg: 'HS256', kid, typ: 'JWT' })
      .sign(Buffer.from(k!, 'base64url'));

  it('signs no call to another, even where both keys are known', async () => {
    const keys = parseVerifyingKeys({ keys: [bank, ads] });
    expect(problem(await forgedWith(bank, bank.kid), root, { keys })).toBeUndefined();
    expect(problem(await forgedWith(ads, bank.kid), root, { keys })).toMatch(/not made with/);
    expect(problem(await forgedWith(ads, ads.kid), root, { keys })).toMatch(/is not for/);
  });

  it('is chosen for each call', () => {
    const sign = signerOf(parseKeys({ keys: [root] })[0]!, 'assent');
    const kids = ['https://bank', 'https://ads', 'https://bank'].map(
      (origin) => decodeProtectedHeader(sign({ ...CALL, origin }, NOW_MS)).kid,
    );
    expect(kids).toEqual([bank.kid, ads.kid, bank.kid]);
  });

  // Services keep their files across upgrades.
  it('is derived in the same way by every release', () => {
    const fixed = { kty: 'oct', kid: 'a', k: 'A'.repeat(43) };
    expect(exported(fixed, 'https://bank')).toMatchObject([
      { kid: 'a.NAT53hGO', k: 'O7XmHacPNgUZ_WIfD2n-u6zoUf865Wf89saSY2dCY14' },
    ]);
  });

  it('is not confused with its root', () => {
    expect(() => parseVerifyingKeys({ keys: [root] })).toThrow(/signing-key export/);
    expect(() => signed(bank)).toThrow(/cannot sign/);
    expect(problem(signed(root, { origin: 'https://ads' }), root)).toMatch(/signing-key export/);
  });
});

describe('an audience', () => {
  const root = generateKey('HS256');

  it.each([
    ['https://bank', 'HTTPS://Bank.:0443/'],
    ['http://bank:443', 'http://bank.:443'],
    ['http://xn--bcher-kva.example', 'http://Bücher.example:80'],
    ['http://[fd00::1]:8080', 'http://[FD00:0:0::1]:8080'],
    ['grpc://bank', 'grpc://Bank:443'],
    ['grpcs://bank:80', 'grpcs://bank:80/'],
  ])('%s is also spelled %s', (aud, other) => {
    expect(isOrigin(other)).toBe(true);
    expect(exported(root, other)).toEqual(exported(root, aud));
    expect(exported(root, other)).toMatchObject([{ aud }]);
    // Libraries in other languages compare the claim as it is.
    expect(decodeJwt(signed(root, { origin: other })).aud).toBe(aud);
  });

  it.each([
    'etcd://b,a/Pay.rpc/shop.Pay/In',
    'etcd:///[::1]?key=shop%2Fpay/shop.Pay/In',
    'consul://user:password@consul/pay?tag=Live&dc=eu/shop.Pay/In',
    'nacos://nacos/pay?namespaceid=Prod&clusters=B,A/shop.Pay/In',
    'k8s://shop/pay:9000/shop.Pay/In',
    'direct:///a:1,b:2/shop.Pay/In',
    'discovery:///pay/shop.Pay/In',
    'lb://PAY/in?group=G',
    'daprphttp://DAPR_ENV/pay/in',
    'daprpgrpc://DAPR_ENV/pay/shop.Pay/In',
  ])('is the target of %s', (url) => {
    const origin = targetNameOf(url);
    expect(isOrigin(origin)).toBe(true);
    const keys = parseVerifyingKeys({ keys: exported(root, origin) });
    expect(problem(signed(root, { origin }), root, { keys, audience: [origin] })).toBeUndefined();
  });

  it('tells services apart that a registry tells apart', () => {
    const [one, other] = exported(root, 'etcd://a:2379/pay', 'etcd://a:2379/Pay');
    expect(other?.aud).toBe('etcd://a:2379/Pay');
    expect(other?.k).not.toBe(one?.k);
  });

  it.each([
    'https://user:password@bank',
    'https://bank:99999',
    'https://bank?a',
    'https://*.bank',
    'https://bank,shop',
    'https://',
    'htps://bank',
    'dns:///bank:9000',
  ])('is not %s, which no call can have', (text) => {
    expect(isOrigin(text)).toBe(false);
  });

  it('is named when its key is missing, unless it is no origin', () => {
    const of = (origin: string) => problem(signed(root, { origin }), root);
    expect(of('https://bank:8443')).toMatch(/the call names https:\/\/bank:8443\)$/);
    expect(of('https://bank\nforged line')).toMatch(/of this service$/);
  });
});

describe('a key set', () => {
  const jwk = generateKey();

  it.each<[unknown, RegExp]>([
    ['{"keys": secret', /^it is not JSON$/],
    [jwk, /must be a JWKS/],
    [{ keys: [null] }, /key 1 needs a kid/],
    [{ keys: [jwk, jwk] }, /two keys have the kid/],
    [{ keys: [{ kid: 'a', kty: 'RSA' }] }, /"a" must be an Ed25519 key/],
    [{ keys: [{ kid: 'a', kty: 'oct', k: 'c2hvcnQ' }] }, /at least 32 bytes/],
    [{ keys: [{ ...jwk, alg: 'HS256' }] }, /must have the alg EdDSA/],
    [{ keys: [{ ...jwk, x: generateKey().x }] }, /does not belong to its d/],
  ])('is refused with its fault: %#', (source, why) => {
    expect(() => parseKeys(source)).toThrow(why);
  });

  it('is refused by a service if it has a private key', () => {
    expect(() => parseVerifyingKeys({ keys: [jwk] })).toThrow(/signs calls to all services/);
  });

  it('is published without secrets', () => {
    const open = { ...jwk, d: undefined };
    expect(publicKeys(parseKeys({ keys: [jwk, generateKey('HS256')] }))).toEqual({ keys: [open] });
  });
});
