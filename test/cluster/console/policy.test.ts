// The policy holds in a real browser, the harness notices what breaks it, and foreign pages get nowhere.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { stage } from './lib/harness.ts';
import type { Visit } from './lib/stage.ts';

async function visit(options?: Visit) {
  const visited = await stage.visit('/topics', options);
  onTestFinished(() => visited.page.context().close());
  return visited;
}

async function startForeignSite() {
  const asked: unknown[] = [];
  const server = createServer((request, response) => {
    asked.push(request.url);
    response.writeHead(200, { 'content-type': 'text/html' }).end('<h1>You have won</h1>');
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return { port: (server.address() as AddressInfo).port, asked };
}

it('the browser stops what the policy forbids, and the harness notices each attempt', async () => {
  const { port, asked } = await startForeignSite();
  const { page, problems } = await visit();
  const elsewhere = `http://127.0.0.1:${port}/`;
  for (const [script, problem] of [
    ['document.body.innerHTML = "<b>bold</b>"', 'violation of require-trusted-types-for'],
    ['trustedTypes.createPolicy("default", {})', 'violation of trusted-types'],
    [
      'document.head.appendChild(document.createElement("style")).append("b {}")',
      'violation of style-src',
    ],
    [`fetch("${elsewhere}")`, 'violation of connect-src'],
    [`new Image().src = "${elsewhere}"`, 'violation of img-src'],
    ['Promise.reject(new Error("planted"))', 'uncaught error: Error: planted'],
    ['alert(1)', 'native dialog: 1'],
  ] as const) {
    expect(problems.join()).not.toContain(problem);
    await page.evaluate(`setTimeout(() => { ${script} })`);
    await expect.poll(() => problems.join()).toContain(problem);
  }
  expect(asked).toEqual([]);
});

describe.each<[string, Visit]>([
  ['a cookie', { as: 'admin' }],
  ['the trust in this machine', {}],
])('a foreign page in a browser that has %s', (_what, options) => {
  it('can neither change nor read anything, nor frame the console', async () => {
    const { port } = await startForeignSite();
    const { page } = await visit(options);
    const topic = `forged-${port}`;
    const url = `${stage.url}/v1/topics/${topic}/subscribe`;
    const image = `${stage.url}/api/dtmsvr/subscribe?topic=${topic}&url=http://thief.test/`;
    const body = '{"url":"http://thief.test/?a=b"}';
    const topics = async () => (await stage.v1('GET /v1/topics')).topics.map(({ name }) => name);

    const foreign = await page.context().newPage();
    // Another port of the same host is the same site, so its requests carry the cookie.
    for (const host of ['thief.test', '127.0.0.1']) {
      await foreign.goto(`http://${host}:${port}/`);
      const outcomes = await foreign.evaluate(
        async (given) => {
          const post = { method: 'POST', body: given.body, credentials: 'include' } as const;
          const frame = Object.assign(document.createElement('iframe'), { src: given.base });
          await new Promise((resolve) =>
            document.body.appendChild(frame).addEventListener('load', resolve),
          );
          await Promise.allSettled([
            fetch(given.url, { ...post, mode: 'no-cors' }),
            Object.assign(new Image(), { src: given.image }).decode(),
          ]);
          const readable = await Promise.allSettled([
            fetch(given.url, { ...post, headers: { 'content-type': 'application/json' } }),
            fetch(`${given.base}/v1/whoami`, { credentials: 'include' }),
          ]);
          return readable.map(({ status }) => status);
        },
        { url, image, body, base: stage.url },
      );
      expect(outcomes).toEqual(['rejected', 'rejected']);
      await expect.poll(() => foreign.frames()[1]?.url()).toMatch(/^chrome-error:/);

      const [name = '', value = ''] = body.split('=');
      await foreign.setContent(
        `<form method="post" enctype="text/plain" action="${url}"><button name='${name}' value='${value}'>Go</button></form>`,
      );
      await foreign.getByRole('button').click();
      await foreign.getByText('the request came from a foreign web page').waitFor();
    }

    const send = async ([path, text]: readonly [string, string]): Promise<number> => {
      const { csrf } = (await (await fetch('/v1/whoami')).json()) as { csrf?: string | null };
      const headers = { 'content-type': 'application/json', 'assent-csrf': csrf ?? '' };
      return (await fetch(path, { method: 'POST', body: text, headers })).status;
    };
    const request = [new URL(url).pathname, body] as const;
    // The owner of a name can make it point to a node. The browser then takes the two for one origin.
    await foreign.goto(`${stage.url.replace('127.0.0.1', 'thief.test')}/api/ping`);
    expect(await foreign.evaluate(send, request)).toBe(401);
    expect(await topics()).not.toContain(topic);

    expect(await page.evaluate(send, request)).toBe(200);
    expect(await topics()).toContain(topic);
  });
});
