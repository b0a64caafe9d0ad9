// What the authorizer decides from the headers and the address of a request, and how it bounds what clients can cause.

import { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { RecentCache } from '../../../../src/base/token-buckets.ts';
import type { Actor, AuditEvent } from '../../../../src/engine/commands/index.ts';
import { redactedUrl } from '../../../../src/engine/transaction/index.ts';
import { AuditThrottle } from '../../../../src/server/access/audit-throttle.ts';
import { ruleOf } from '../../../../src/server/access/index.ts';
import { configWith, FakeCoordinator, RecordingLog } from '../fakes.ts';
import { ADMIN_TOKEN, authorizerWith, type Texts } from './authorizers.ts';

const SUBMIT = 'POST /api/dtmsvr/submit';
const BROWSER = { 'user-agent': 'Mozilla/5.0', 'accept-language': 'en' };
const TRUSTING = { 'security.trustedNetworks': '0.0.0.0/0,::/0' };
const STRANGER: Actor = { method: 'anonymous', name: 'anonymous', roles: [], address: '10.0.0.1' };

describe('the open profile', () => {
  const { ask, authorizer } = authorizerWith({ 'security.adminToken': ADMIN_TOKEN, ...TRUSTING });

  it('hands an anonymous submit to the engine as it is', () => {
    const engine = new FakeCoordinator();
    expect(
      authorizer.engineFor({ rule: ruleOf('POST', '/api/dtmsvr/submit'), actor: STRANGER }, engine),
    ).toBe(engine);
  });

  it.each<[string, Texts]>([
    ['anonymous', {}],
    ['bootstrap', { authorization: `Bearer ${ADMIN_TOKEN}` }],
  ])('AZ2: admits %s without a promise', (name, headers) => {
    const rule = ruleOf('POST', '/api/dtmsvr/submit');
    const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '10.0.0.1' });
    expect(authorizer.decide(rule, { socket, headers })).toMatchObject({ name });
  });

  it.each(['Bearer a.b.c', `Basic ${btoa('proxy:word')}`, 'Negotiate x', ''])(
    'ignores the header Authorization "%s" on routes of dtm, but never makes an admin of it',
    async (authorization) => {
      expect(await ask(SUBMIT, { authorization })).toBe('anonymous');
      expect(await ask('GET /v1/tokens', { authorization }, '127.0.0.1')).toBe('UNAUTHENTICATED');
    },
  );

  it.each([`billing:${ADMIN_TOKEN}`, `${ADMIN_TOKEN}:`])(
    'finds the token in the userinfo %s of a URL',
    async (userinfo) => {
      expect(await ask(SUBMIT, { authorization: `Basic ${btoa(userinfo)}` })).toBe('bootstrap');
    },
  );

  it.each<[string, Texts]>([
    ['FORBIDDEN', BROWSER],
    ['FORBIDDEN', { ...BROWSER, referer: 'http://evil.example/' }],
    ['WRONG_HOST', { ...BROWSER, host: 'evil.example', referer: 'http://evil.example/' }],
    ['anonymous', { ...BROWSER, referer: 'http://localhost/' }],
    ['anonymous', { ...BROWSER, 'sec-fetch-site': 'none' }],
    ['anonymous', { host: 'dtm.example', 'user-agent': 'Mozilla/5.0 PowerShell' }],
  ])('says %s to a change by GET with %o', async (expected, headers) => {
    expect(await ask('GET /api/dtmsvr/unsubscribe', headers)).toBe(expected);
  });
});

describe('the address lists', () => {
  const { ask } = authorizerWith({
    'security.allowedAddresses': '10.1.0.0/16, 2001:db8::/32',
    'security.deniedAddresses': '10.1.6.6',
    'security.trustedProxies': '10.0.0.0/24',
    ...TRUSTING,
  });

  it.each([
    ['10.1.0.1', 'anonymous'],
    ['6.6.6.6, 10.1.0.1:4711, 10.0.0.7', 'anonymous'],
    ['[2001:db8::1]:80', 'anonymous'],
    ['10.1.0.1, 6.6.6.6', 'FORBIDDEN'],
    ['10.1.0.1, nonsense', 'FORBIDDEN'],
    ['::ffff:10.1.6.6', 'FORBIDDEN'],
  ])('go by the last stranger in X-Forwarded-For: %s', async (hops, expected) => {
    expect(await ask(SUBMIT, { 'x-forwarded-for': hops }, '::ffff:10.0.0.1')).toBe(expected);
  });

  it('refuse neither probes nor /v1 on the machine of the node (AZ3)', async () => {
    expect(await ask('GET /readyz', {}, '10.1.6.6')).toBe('anonymous');
    expect(await ask('POST /v1/settings', {}, '127.0.0.1')).toBe('local');
    expect(await ask(SUBMIT, {}, '127.0.0.1')).toBe('FORBIDDEN');
  });
});

describe('a rate limit', () => {
  it('counts an IPv6 network as one client, and lets it in again in time', async () => {
    const { ask, pass } = authorizerWith({ 'security.addressRequestsPerSecond': '2', ...TRUSTING });
    const from = (...addresses: string[]) =>
      Promise.all(addresses.map((address) => ask(SUBMIT, {}, address)));
    expect(await from('1::1', '1::2', '1::3', '2::1')).toEqual([
      'anonymous',
      'anonymous',
      'RATE_LIMITED',
      'anonymous',
    ]);
    pass(500);
    expect(await from('1::1', '1::1')).toEqual(['anonymous', 'RATE_LIMITED']);
  });

  it('forgets clients that have gone quiet, and not one that goes on', () => {
    const recent = new RecentCache<number>(4);
    for (let at = 0; at < 100; at += 1) {
      recent.set(String(at), at);
      expect(recent.get('0')).toBe(0);
    }
    expect(recent.get('90')).toBeUndefined();
  });
});

it('a flood of denials leaves few records, is counted, and hides no login', () => {
  const auditEvents: AuditEvent[] = [];
  let nowMs = 0;
  const auditThrottle = new AuditThrottle({
    logger: new RecordingLog(),
    nowMs: () => nowMs,
    record: async (_actor, auditEvent) => auditEvents.push(auditEvent) > 0,
  });
  const denial = { action: 'access.deny', subject: SUBMIT } as const;
  for (let at = 0; at < 1_000; at += 1)
    auditThrottle.audit({ ...STRANGER, address: `10.1.${at >> 8}.${at & 255}` }, denial);
  expect(auditEvents).toHaveLength(240);
  auditThrottle.audit(
    { ...STRANGER, method: 'jwt', roles: ['viewer'] },
    { action: 'login.begin', subject: 'ada' },
  );
  nowMs += 180_000;
  auditThrottle.audit(STRANGER, denial);
  expect(auditEvents.slice(240)).toMatchObject([
    { action: 'login.begin' },
    { outcome: 'denied', after: { omitted: 760 } },
  ]);
});

it.each([
  ['https://a:b@c@host:1/p@q?k=v#f', 'https://host:1/p@q'],
  ['host:1/bank.Bank/Out?k=v', 'host:1/bank.Bank/Out'],
  ['http:///a:b@host/', 'http:///host/'],
])('the URL %s is shown as %s', (url, shown) => {
  expect(redactedUrl(url)).toBe(shown);
});

it.each([
  ['security.adminToken', 'short', 'must be 32 to 256 characters'],
  ['security.deniedAddresses', '10.1', 'must list addresses'],
  ['security.deniedAddresses', '10.0.0.0/33', 'must list addresses'],
  ['security.jwtRoles', 'a=root', 'must list value=role'],
  ['security.certificateRoles', 'billing=admin', 'must list CN:name=role'],
  ['security.jwtIssuer', 'http://id.example', 'must be an https URL'],
  ['security.oidcClientId', 'console', 'needs security.jwtIssuer'],
])('%s is refused if it is %s', (name, value, words) => {
  expect(() => configWith({ [name]: value })).toThrow(`${name} ${words}`);
});
