// Signed calls, to an SDK and from it (docs/handlers.md). The suite's side is a JWT library.

import { createHash } from 'node:crypto';
import {
  createLocalJWKSet,
  exportJWK,
  generateKeyPair,
  type JWTPayload,
  jwtVerify,
  SignJWT,
  UnsecuredJWT,
} from 'jose';
import { expect } from 'vitest';
import type { App } from '../lib/app.ts';
import { branchRequest } from '../lib/branch-call.ts';
import { exchange, listen, type Request } from '../lib/http.ts';
import { type Call, instruct } from '../lib/participants.ts';
import { type Case, type Cases, GO, type Stage, workflow } from '../lib/stage.ts';

const HEADER = 'assent-signature';

async function keyPair(kid: string, sub?: string) {
  const { privateKey, publicKey } = await generateKeyPair('EdDSA', { extractable: true });
  const common = { kid, alg: 'EdDSA', use: 'sig', ...(sub === undefined ? {} : { sub }) };
  return {
    privateKeys: { keys: [{ ...(await exportJWK(privateKey)), ...common }] },
    publicKeys: { keys: [{ ...(await exportJWK(publicKey)), ...common }] },
    sign: (claims: JWTPayload) =>
      new SignJWT(claims).setProtectedHeader({ alg: 'EdDSA', kid, typ: 'JWT' }).sign(privateKey),
  };
}

type KeyPair = Awaited<ReturnType<typeof keyPair>>;

function claimsOf(origin: string, { method, target, text }: Request): JWTPayload {
  const { gid, trans_type, branch_id, op } = Object.fromEntries(
    new URL(target, origin).searchParams,
  );
  const digest = createHash('sha256').update(text).digest('base64url');
  return { aud: origin, method, path: target, gid, trans_type, branch_id, op, body_sha256: digest };
}

/** It accepts the calls of the suite's node. */
async function verifying(s: Stage, app: App): Promise<App> {
  app.settings = {
    ...app.settings,
    signature: { audience: app.origin, keysFile: s.world.serviceKeysFile(app.origin) },
  };
  await app.deploy();
  return app;
}

interface Forgery {
  readonly claims?: (nowS: number) => JWTPayload;
  readonly request?: (request: Request) => Partial<Request>;
  readonly sign?: (
    claims: JWTPayload,
    keys: { readonly worker: KeyPair; readonly cluster: KeyPair },
  ) => Promise<string> | string;
}

/** The service allows `shop` and `orders`, and has a key of the program `orders`. */
function presented(isAccepted: boolean, forgery: Forgery): Case {
  return async (s) => {
    const [cluster, worker] = [await keyPair('cluster'), await keyPair('worker', 'orders')];
    const app = await s.app();
    const files = {
      keysFile: s.world.file(cluster.publicKeys),
      workerKeysFiles: { orders: s.world.file(worker.publicKeys) },
    };
    app.settings = {
      ...app.settings,
      signature: { audience: app.origin, callers: ['shop', 'orders'], ...files },
    };
    await app.deploy();
    const request = branchRequest(app, 'plain', { gid: s.gid }, '{"cents":5}');
    const nowS = Math.floor(Date.now() / 1_000);
    const claims = {
      ...claimsOf(app.origin, request),
      iss: 'cluster',
      sub: 'shop',
      iat: nowS,
      exp: nowS + 300,
      ...forgery.claims?.(nowS),
    };
    const token = await (forgery.sign ?? cluster.sign)(claims, { cluster, worker });
    const signed = { ...request, headers: { ...request.headers, [HEADER]: token } };
    const { status, body } = await exchange(app.origin, {
      ...signed,
      ...forgery.request?.(request),
    });
    if (isAccepted) {
      expect(status).toBe(200);
      expect(s.services.calls).toMatchObject([
        { query: { gid: s.gid, branch_id: '01', op: 'action' } },
      ]);
      expect(s.services.reports('handler')).toEqual([{ argument: { cents: 5 } }]);
    } else {
      expect(status).toBe(401);
      expect(JSON.parse(body)).toMatchObject({ code: 'SIGNATURE_REJECTED' });
      expect(s.services.trace).toEqual([]);
    }
  };
}

async function expectSigned(s: Stage, call: Call, { publicKeys }: KeyPair): Promise<void> {
  const options = { algorithms: ['EdDSA'], typ: 'JWT', requiredClaims: ['iat', 'exp'] };
  const { payload } = await jwtVerify(
    String(call.headers[HEADER]),
    createLocalJWKSet(publicKeys),
    options,
  );
  expect(payload).toMatchObject({ ...claimsOf(s.services.origin, call), sub: 'orders' });
  expect(payload.exp! - payload.iat!).toBeLessThanOrEqual(300);
}

export const SIGNATURES: Cases = {
  async "a handler serves the node's calls"(s) {
    const app = await verifying(s, await s.app());
    s.services.on('handler', instruct({ fail: 'no funds' }), instruct({}));
    const step = {
      action: `${app.url('plain')}?note=a%20b+é`,
      compensate: app.url('plain'),
      payload: { é: '<5>' },
    };
    await app.do('saga', { gid: `${s.gid} é&`, steps: [step] });
    expect(await s.end(`${s.gid} é&`)).toBe('failed');
    expect(s.services.calls).toMatchObject([
      { query: { gid: `${s.gid} é&`, op: 'action' } },
      { query: { op: 'compensate' } },
    ]);
  },

  async "a handler serves the node's calls behind a host that re-encodes and reorders the query"(
    s,
  ) {
    const app = await s.app();
    const seen: string[][] = [];
    const host = await listen((request) => {
      const { pathname, searchParams } = new URL(request.target, app.origin);
      const pairs = [...searchParams].map((pair) =>
        pair.map((text) => encodeURIComponent(text).replaceAll('-', '%2d')).join('='),
      );
      const target = `${pathname}?${pairs.toReversed().join('&')}`;
      seen.push([request.target, target]);
      return exchange(app.origin, { ...request, target });
    });
    s.defer(() => host.close());
    const signature = { audience: host.origin, keysFile: s.world.serviceKeysFile(host.origin) };
    app.settings = { ...app.settings, signature };
    await app.deploy();
    const [gid, url] = [`${s.gid} é&~`, `${host.origin}${app.path('plain')}?note=a+b`];
    await app.do('saga', { gid, steps: [{ action: url, compensate: url, payload: {} }] });
    expect(await s.end(gid)).toBe('succeed');
    expect(s.services.calls).toMatchObject([{ query: { gid, op: 'action' } }]);
    expect(new Set(seen.flat()).size).toBe(2);
  },

  async "a worker serves the node's callbacks, and no others"(s) {
    const run = await s.start(await verifying(s, await s.app([workflow([GO])])));
    await run.app.do('verify', {});
    await run.evict();
    const unsigned = branchRequest(run.app, 'callback', {
      gid: s.gid,
      trans_type: 'workflow',
      branch_id: '00',
      op: 'main',
    });
    expect(await exchange(run.app.origin, unsigned)).toMatchObject({ status: 401 });
    await run.signal();
    await run.result();
  },

  "the cluster's key is accepted": presented(true, { claims: () => ({ others: ['orders'] }) }),
  "a program's key is accepted for its own name": presented(true, {
    claims: () => ({ sub: 'orders' }),
    sign: (claims, { worker }) => worker.sign(claims),
  }),
  "a program's key is rejected for another name": presented(false, {
    sign: (claims, { worker }) => worker.sign(claims),
  }),
  'a call without a signature is rejected': presented(false, {
    request: ({ headers }) => ({ headers }),
  }),
  'another body is rejected': presented(false, { request: () => ({ text: '{"cents":500}' }) }),
  'another op is rejected': presented(false, {
    request: ({ target }) => ({ target: target.replace('action', 'compensate') }),
  }),
  'another method is rejected': presented(false, { claims: () => ({ method: 'PUT' }) }),
  'another audience is rejected': presented(false, {
    claims: () => ({ aud: 'https://other.example' }),
  }),
  'an expired signature is rejected': presented(false, {
    claims: (nowS) => ({ iat: nowS - 900, exp: nowS - 600 }),
  }),
  'a caller that is not allowed is rejected': presented(false, {
    claims: () => ({ sub: 'stranger' }),
  }),
  'a further caller that is not allowed is rejected': presented(false, {
    claims: () => ({ others: ['stranger'] }),
  }),
  'a signature without a caller is rejected': presented(false, {
    sign: (claims, { cluster }) =>
      cluster.sign(Object.fromEntries(Object.entries(claims).filter(([name]) => name !== 'sub'))),
  }),
  'another key with the same id is rejected': presented(false, {
    sign: async (claims) => (await keyPair('cluster')).sign(claims),
  }),
  'the algorithm none is rejected': presented(false, {
    sign: (claims) => new UnsecuredJWT(claims).encode(),
  }),
  'the public key as an HMAC secret is rejected': presented(false, {
    sign: (claims, { cluster }) =>
      new SignJWT(claims)
        .setProtectedHeader({ alg: 'HS256', kid: 'cluster', typ: 'JWT' })
        .sign(Buffer.from(cluster.publicKeys.keys[0]!.x!, 'base64url')),
  }),

  async 'a program signs its steps and tries'(s) {
    const keys = await keyPair('worker', 'orders');
    const charge = s.call('charge', {
      url: `${s.services.url('charge')}?note=a%20b`,
      payload: { é: '<5>' },
    });
    const app = await s.app([workflow([charge])], {
      signingKeysFile: s.world.file(keys.privateKeys),
    });
    await (await s.start(app)).result();
    await app.do('tcc', { gid: `${s.gid}-tcc`, branches: [s.tccBranch('a')] });
    await expectSigned(s, await s.services.called('charge'), keys);
    await expectSigned(s, await s.services.called('try-a'), keys);
  },

  async 'a call is signed anew behind a redirect only if that keeps its path'(s) {
    const keys = await keyPair('worker', 'orders');
    const redirect = (path: string) => (call: Call) => ({
      status: 307,
      headers: { location: path + call.target.slice(call.target.indexOf('?')) },
    });
    s.services.on('charge', redirect('/charge/'));
    s.services.on('charge/', redirect('/payout'));
    const app = await s.app([workflow([s.call('charge')])], {
      signingKeysFile: s.world.file(keys.privateKeys),
    });
    await s.start(app);
    await expectSigned(s, await s.services.called('charge/'), keys);
    expect((await s.services.called('payout')).headers).not.toHaveProperty(HEADER);
  },
};
