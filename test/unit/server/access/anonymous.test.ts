// Who is served without credentials, and what an upgrade does to a node that was open.

import { describe, expect, it } from 'vitest';
import { formerlyOpenProblem } from '../../../../src/server/config/index.ts';
import { configWith } from '../fakes.ts';
import { ADMIN_TOKEN, authorizerWith, bearer, type Texts } from './authorizers.ts';

const SUBMIT = 'POST /api/dtmsvr/submit';
const FOR_CLIENTS = [
  SUBMIT,
  'GET /api/dtmsvr/query',
  'GET /api/dtmsvr/subscribe',
  'GET /api/dtmsvr/scanKV',
];
const FOR_OPERATORS = [
  'GET /api/dtmsvr/all',
  'POST /api/dtmsvr/forceStop',
  'GET /api/dtmsvr/resetCronTime',
];
const { ask } = authorizerWith({
  'security.trustedNetworks': '10.8.0.0/16',
  'security.adminToken': ADMIN_TOKEN,
});

it.each(FOR_CLIENTS)('AN1: %s is open to this machine and to a listed network', async (route) => {
  const answers = ['127.0.0.1', '::ffff:10.8.1.1', '10.9.1.1'].map((from) => ask(route, {}, from));
  expect(await Promise.all(answers)).toEqual(['anonymous', 'anonymous', 'UNAUTHENTICATED']);
  expect(await ask(route, bearer(ADMIN_TOKEN), '10.9.1.1')).toBe('bootstrap');
});

it.each(FOR_OPERATORS)('AN1: %s needs a token or a local admin', async (route) => {
  expect(await ask(route, {}, '10.8.1.1')).toBe('UNAUTHENTICATED');
  expect(await ask(route, bearer(ADMIN_TOKEN), '10.8.1.1')).toBe('bootstrap');
  expect(await ask(route, {}, '127.0.0.1')).toBe('anonymous');
  expect(await authorizerWith({}, 'another user').ask(route, {}, '127.0.0.1')).toBe(
    'UNAUTHENTICATED',
  );
});

it('AN1: a node without settings serves no other machine', async () => {
  expect(await authorizerWith().ask(SUBMIT, {}, '10.8.1.1')).toBe('UNAUTHENTICATED');
});

it.each<[Texts, string]>([
  [{ 'x-forwarded-for': '6.6.6.6' }, 'UNAUTHENTICATED'],
  [{ 'x-forwarded-for': '6.6.6.6, 127.0.0.1' }, 'UNAUTHENTICATED'],
  [{ forwarded: 'for=6.6.6.6' }, 'UNAUTHENTICATED'],
  [{ 'x-forwarded-for': '127.0.0.1', 'x-real-ip': '6.6.6.6' }, 'UNAUTHENTICATED'],
  [{ 'x-forwarded-client-cert': 'By=spiffe://mesh' }, 'UNAUTHENTICATED'],
  [{ 'x-forwarded-for': '127.0.0.1' }, 'anonymous'],
])('AN1: a proxy on this machine with %o gets %s', async (headers, expected) => {
  expect(await ask(SUBMIT, headers, '127.0.0.1')).toBe(expected);
});

it('AN2: an unknown host name is served only to the programs of a listed network', async () => {
  const [query, host] = ['GET /api/dtmsvr/query', 'rebound.example'];
  const browser = { host, 'user-agent': 'Mozilla/5.0', 'accept-language': 'en' };
  expect(await ask(query, { host }, '127.0.0.1')).toBe('WRONG_HOST');
  expect(await ask(query, browser, '10.8.1.1')).toBe('WRONG_HOST');
  expect(await ask(query, { host }, '10.8.1.1')).toBe('anonymous');
});

it.each([
  ['Assent.example:36789', 'anonymous'],
  ['not-assent.example', 'WRONG_HOST'],
  ['sub.assent.example', 'WRONG_HOST'],
  ['assent.example.rebound.example', 'WRONG_HOST'],
  ['localhost.rebound.example', 'WRONG_HOST'],
])('AN2: only a whole host name is known, so %s gets %s', async (host, expected) => {
  const node = authorizerWith({ 'security.allowedHosts': 'assent.example' });
  expect(await node.ask(SUBMIT, { host }, '127.0.0.1')).toBe(expected);
});

describe('an upgraded node', () => {
  const problemOf = (flags: Texts, origin = {}) =>
    formerlyOpenProblem(configWith({ 'listen.host': '0.0.0.0', ...flags }), {
      version: 19,
      ...origin,
    });

  it('that was open prints the line which serves the same clients', () => {
    expect(problemOf({})).toContain('security.trustedNetworks: "0.0.0.0/0,::/0"');
    expect(problemOf({ 'security.allowedAddresses': '10.0.0.0/8' })).toContain(': "10.0.0.0/8"');
  });

  it('that listens on loopback was open through its proxy', () => {
    const flags = { 'listen.host': '127.0.0.1', 'security.trustedProxies': '127.0.0.1' };
    expect(problemOf(flags)).toContain('security.trustedNetworks');
  });

  it.each<[Texts, object]>([
    [{ 'security.trustedNetworks': 'none' }, {}],
    [{ 'security.trustedNetworks': '10.0.0.0/8' }, {}],
    [{ 'listen.host': '127.0.0.1' }, {}],
    [{}, { version: 20 }],
    [{}, { hasJoinedClosed: true }],
  ])('starts with %o and %o', (flags, origin) => {
    expect(problemOf(flags, origin)).toBeUndefined();
  });
});
