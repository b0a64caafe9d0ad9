// What assent upgrade finalize makes of the cluster versions that the members support.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';

const DOWN = undefined;

/** The cluster version is 19, and the fourth member is a learner. */
async function finalize(supported: readonly (number | undefined)[]) {
  const members = supported.map((clusterVersionMax, at) => ({
    id: at + 1,
    role: at < 3 ? 'voter' : 'learner',
    clusterVersionMax,
  }));
  let changes = 0;
  const server = createServer((request, response) => {
    if (request.method === 'POST') changes += 1;
    response.end(JSON.stringify({ clusterId: 'ours', clusterVersion: 19, tolerance: 1, members }));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const { code, stdout, stderr } = await assent('upgrade finalize --yes --accept-unreachable', {
    ASSENT_ENDPOINTS: `127.0.0.1:${port}`,
  });
  return { code, changes, text: (stderr + stdout).replace(/\s+/g, ' ') };
}

it.each([
  [[20, 19, 20], '2'],
  [[19, DOWN, 20], '1'],
  [[20, 20, 20, 19], '4'],
])('sends nothing if the members support %j', async (supported, notUpgraded) => {
  const { code, changes, text } = await finalize(supported);
  expect([code, changes]).toEqual([7, 0]);
  expect(text).toContain(`not upgraded yet: ${notUpgraded} `);
});

it.each([
  [[20], 'cannot be downgraded'],
  [[20, 20, 20], 'cannot be downgraded'],
  [[20, DOWN, 20], 'cannot be downgraded'],
  [[19, 19, 19], 'No reachable node supports a higher cluster version than 19.'],
])('asks the cluster if the members support %j', async (supported, preview) => {
  const { code, changes, text } = await finalize(supported);
  expect([code, changes]).toEqual([0, 1]);
  expect(text).toContain(preview);
});
