// Credentials at the edge of their scope, and the rotation of a client secret.

import { expect, it } from 'vitest';
import { callerWith, service, via } from './fixture.ts';

it('a redirect does not carry them to a path that has other credentials', async () => {
  const { url, sent } = await service();
  const entryOf = (pathPrefix: string, file: string) => ({
    target: url,
    pathPrefix,
    tokens: ['shop'],
    headers: { 'X-Key': { file } },
  });
  const { call } = await callerWith([entryOf('/pay', 'pay'), entryOf('/mail', 'mail')], {
    pay: 'secret-of-pay',
    mail: 'secret-of-mail',
  });
  await call(via(`${url}/pay/a`, '/pay/b'));
  await call(via(`${url}/pay/a`, '/mail/b'));
  expect(sent('x-key')).toEqual(['secret-of-pay', 'secret-of-pay', 'secret-of-pay', undefined]);
});

it('a 401 refuses no step whose credentials were withheld (caller.ts CC5)', async () => {
  const { url } = await service((_seen, response) =>
    response.writeHead(401).end('{"dtm_result":"FAILURE"}'),
  );
  const entry = { target: url, tokens: ['shop'], headers: { 'X-Key': { env: 'API_KEY' } } };
  const { call } = await callerWith([entry]);
  const outcome = await call(`${url}/a`, { principals: ['other'] });
  expect(outcome).toMatchObject({ kind: 'unknown' });
  expect(outcome).toHaveProperty('detail', expect.stringContaining('were withheld'));
});

it('a rotated client secret gets the next access token', async () => {
  const issuer = await service((_seen, response) =>
    response.end('{"access_token":"access-token","expires_in":3600}'),
  );
  const { url } = await service();
  const oauth2 = { tokenUrl: issuer.url, clientId: 'shop', clientSecret: { file: 'secret' } };
  const { call, write, store } = await callerWith([{ target: url, tokens: ['shop'], oauth2 }], {
    secret: 'first-secret',
  });
  await call(`${url}/a`);
  write({ secret: 'second-secret' });
  store.reload('now');
  await call(`${url}/a`);
  expect(issuer.sent('authorization')).toEqual(
    ['first-secret', 'second-secret'].map((secret) => `Basic ${btoa(`shop:${secret}`)}`),
  );
});
