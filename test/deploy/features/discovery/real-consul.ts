// One real Consul agent. Tests read and write it with fetch, so nothing rests on the client under test.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { until } from '../../../unit/server/real-nodes.ts';
import { tool } from '../../tools.ts';

/** It ends with the test. With `token`, it denies everything to others. */
export async function startConsul(token?: string) {
  const [http, server, lan] = await freePorts(3);
  const address = `127.0.0.1:${http}`;
  const settings = [
    'disable_update_check = true',
    'connect { enabled = false }',
    `ports { http = ${http}, server = ${server}, serf_lan = ${lan}, serf_wan = -1, dns = -1, grpc = -1 }`,
    ...(token === undefined
      ? []
      : [
          `acl { enabled = true, default_policy = "deny", tokens { master = "${token}", agent = "${token}" } }`,
        ]),
  ];
  const words = ['agent', '-dev', '-bind=127.0.0.1', ...settings.map((one) => `-hcl=${one}`)];
  const headers = token === undefined ? {} : { 'x-consul-token': token };
  const get = async (path: string): Promise<unknown> =>
    (await fetch(`http://${address}/v1/${path}`, { headers })).json();
  let child: ChildProcess | undefined;
  const start = async (): Promise<void> => {
    child = spawn(tool('consul'), words, { stdio: 'ignore' });
    const isUp = async () => JSON.stringify(await get('health/service/consul')).includes('passing');
    await until(() => isUp().catch(() => false), 60_000);
  };
  const destroy = async (): Promise<void> => {
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
  };
  onTestFinished(destroy);
  await start();
  return {
    address,
    start,
    /** Kills it. Its data is only in memory. */
    destroy,
    /** The registrations of the instances that pass their checks. */
    passing: async (name: string) =>
      ((await get(`health/service/${name}?passing`)) as { Service: unknown }[]).map(
        ({ Service }) => Service,
      ),
    catalog: (name: string) => get(`catalog/service/${name}`),
    register: async (service: object) => {
      const request = { method: 'PUT', headers, body: JSON.stringify(service) };
      const answer = await fetch(`http://${address}/v1/agent/service/register`, request);
      expect([answer.status, await answer.text()]).toEqual([200, '']);
    },
  };
}
