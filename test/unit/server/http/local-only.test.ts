import { describe, expect, it } from 'vitest';
import { testApi } from '../fakes.ts';

const { app } = testApi().api;

async function isRefused(request: string, remoteAddress: string, headers: object = {}) {
  const [method, url] = request.split(' ') as ['POST', string];
  const reply = await app.inject({
    method,
    url,
    remoteAddress,
    headers: { host: 'localhost:36789', ...headers },
  });
  return reply.statusCode === 401 || reply.statusCode === 403;
}

describe('a route that changes the cluster', () => {
  it.each([
    'POST /v1/members',
    'POST /v1/members/1/replace',
    'POST /v1/members/1/promote',
    'POST /v1/members/1/demote',
    'POST /v1/members/1/address',
    'DELETE /v1/members/1',
    'POST /v1/raft/transfer-leader',
    'POST /v1/upgrade/finalize',
  ])('refuses other machines: %s', async (request) => {
    expect(await isRefused(request, '10.0.0.1')).toBe(true);
    expect(await isRefused(request, '127.0.0.1')).toBe(false);
  });

  it.each([
    { host: 'evil.example:36789' },
    { host: '127.0.0.1.evil.example' },
    { origin: 'http://evil.example' },
    { origin: 'http://localhost:3000' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
    { 'x-forwarded-for': '10.0.0.1' },
    { forwarded: 'for=10.0.0.1' },
  ])('refuses a request from this machine with %o', async (headers) => {
    expect(await isRefused('POST /v1/members', '127.0.0.1', headers)).toBe(true);
  });

  it.each([
    ['::1', { host: '[::1]:36789' }],
    ['::ffff:127.0.0.1', { host: '127.0.0.1' }],
    ['127.0.0.1', { origin: 'http://localhost:36789', 'sec-fetch-site': 'same-origin' }],
  ])('takes a request from %s with %o', async (address, headers) => {
    expect(await isRefused('POST /v1/members', address, headers)).toBe(false);
  });
});
