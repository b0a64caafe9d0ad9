import { afterEach, describe, expect, it, vi } from 'vitest';
import { TRANSACTION_TYPES } from '../../../../src/engine/transaction/index.ts';
import { GrpcClient } from '../../../../src/server/node/warm-up/grpc-wire.ts';
import { Rehearsal } from '../../../../src/server/node/warm-up/rehearsal.ts';
import { accepts } from '../setting-trials.ts';

const PREPARE = { gid: 'real', trans_type: 'tcc' } as const;

let rehearsal: Rehearsal;

async function open() {
  rehearsal = new Rehearsal();
  await rehearsal.open();
  const { nodes, services } = rehearsal.addresses;
  const portOf = (protocol: 'http' | 'grpc') =>
    Number(services.get(protocol)?.address.split(':')[1]);
  return { nodes, services: { http: portOf('http'), grpc: portOf('grpc') } };
}

async function statusOf(port: number, path: string, body?: object): Promise<number> {
  const post = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`http://127.0.0.1:${port}${path}`, post);
  await response.text();
  return response.status;
}

async function prepareOverGrpc(port: number): Promise<void> {
  const client = new GrpcClient(port);
  await client.send({ route: 'prepare', body: PREPARE }).finally(() => client.close());
}

afterEach(async () => {
  vi.unstubAllEnvs();
  await rehearsal.close();
});

describe('a rehearsal', () => {
  it.each(['', '1'])('runs every type over both protocols, with IS_DOCKER=%j', async (value) => {
    vi.stubEnv('IS_DOCKER', value);
    const { nodes } = await open();
    for (const type of TRANSACTION_TYPES) {
      for (const protocol of ['http', 'grpc'] as const) {
        await rehearsal.run([{ type, protocol, waits: true }]);
      }
    }
    const calls = [];
    for (const { http } of nodes) {
      const metrics = await (await fetch(`http://127.0.0.1:${http}/metrics`)).text();
      expect(metrics).not.toContain('process_cpu');
      calls.push(...(metrics.match(/(?<=^assent_scheduler_branch_calls_total).*/gm) ?? []));
    }
    const expected = Object.entries({ saga: 2, tcc: 2, xa: 2, msg: 1 }).flatMap(([type, count]) =>
      ['http', 'grpc'].map(
        (protocol) => `{model="${type}",protocol="${protocol}",outcome="success"} ${count}`,
      ),
    );
    expect(calls.sort()).toEqual(expected.sort());
  });

  it('P1: confirms nothing to a real client or a real call that reaches one of its ports', async () => {
    const { nodes, services } = await open();
    for (const { http, grpc } of nodes) {
      expect(await statusOf(http, '/api/dtmsvr/prepare', PREPARE)).toBe(503);
      expect(await statusOf(http, '/api/dtmsvr/query?gid=real')).toBe(503);
      expect(await statusOf(http, '/v1/tokens')).toBe(401);
      await expect(prepareOverGrpc(grpc)).rejects.toThrow('status 14');
    }
    await expect(statusOf(services.http, '/TransOut', {})).rejects.toThrow('fetch failed');
    await expect(prepareOverGrpc(services.grpc)).rejects.toThrow('status undefined');
  });

  it('leaves no port open, and fails instead of waiting when it is closed', async () => {
    const { nodes, services } = await open();
    await rehearsal.close();
    for (const port of [...nodes, services].flatMap(({ http, grpc }) => [http, grpc])) {
      expect(await accepts(port, '127.0.0.1')).toBe(false);
    }
    for (const protocol of ['http', 'grpc'] as const) {
      await expect(rehearsal.run([{ type: 'saga', protocol, waits: true }])).rejects.toThrow(
        'submit',
      );
    }
  });
});
