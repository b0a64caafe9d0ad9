// Thousands of clients that come at the same moment, to nodes that have only just started.

import { request } from 'node:http';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { startListener, stopProcess } from '../../../support/processes.ts';

const PARTICIPANTS = join(import.meta.dirname, '../../../../bench/lib/participants.ts');
const CLIENTS = 3_000;

/** On a connection of its own. */
function post(
  url: string,
  body: object,
): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method: 'POST', agent: false }, (response) => {
      let text = '';
      response.on('data', (chunk: Buffer) => {
        text += chunk.toString();
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }));
    });
    sent.on('error', reject);
    sent.end(JSON.stringify(body));
  });
}

it('3,000 sagas at once cost a new cluster neither its leader nor a clear answer', async () => {
  // Twice as long as usual: otherwise a disk that stands still for a second would make answers unclear.
  const extraConfig = 'api: { operationTimeoutMs: 10000 }';
  const cluster = await LocalCluster.create({ nodes: 3, extraConfig });
  const participants = await startListener(PARTICIPANTS, []);
  try {
    await cluster.startAll();
    const leader = await cluster.leader();
    const { term } = await cluster.report(leader.id);
    const service = `http://127.0.0.1:${participants.port}`;
    const steps = [1, 2].map((step) => ({
      action: `${service}/pay-${step}`,
      compensate: `${service}/refund-${step}`,
    }));
    const replies = await Promise.all(
      Array.from({ length: CLIENTS }, (_, index) =>
        post(`${cluster.node((index % 3) + 1).url}/api/dtmsvr/submit`, {
          gid: `burst-${index}`,
          trans_type: 'saga',
          steps,
          payloads: ['{}', '{}'],
          wait_result: true,
        }),
      ),
    );
    // A slow machine may refuse some of them, which can simply be sent again. Others may still be under way.
    const unclear = replies.filter(
      ({ status, text }) => status !== 200 && !/OVERLOADED|the transaction goes on/.test(text),
    );
    expect(unclear.slice(0, 3)).toEqual([]);
    expect(replies.some(({ status }) => status === 200)).toBe(true);
    const after = await Promise.all(cluster.nodes.map(({ id }) => cluster.report(id)));
    expect(after.map((report) => report.term)).toEqual([term, term, term]);
  } finally {
    await stopProcess(participants.child);
    await cluster.destroy();
  }
});
