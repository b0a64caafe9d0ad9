// A cluster with I/O threads, whatever cores this machine has.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freshGid, SUCCESS_TEXT, saga } from '../lib/client.ts';
import { threeNodes } from '../lib/fixture.ts';
import { FAILURE } from '../lib/participant.ts';

const on = threeNodes();

function submit(action: string, nodeId: number) {
  const step = { action, compensate: on.participant.url('undo') };
  return on.client.post('submit', saga(freshGid(), [step, step], { wait_result: true }), nodeId);
}

it('runs sagas through every node, before and after its leader stops', {
  tags: 'smoke',
}, async () => {
  for (const node of on.cluster.nodes) {
    await on.cluster.stop(node.id);
    node.settings['node.ioThreads'] = String(node.id);
    await on.cluster.start(node.id);
    await on.cluster.whole();
    expect(readFileSync(join(node.directory, 'node.log'), 'utf8')).toContain('worker threads read');
  }
  for (const round of ['before', 'after']) {
    const running = on.cluster.nodes.filter(({ child }) => child !== undefined);
    for (const { id, url } of running) {
      const replies = await Promise.all(
        Array.from({ length: 20 }, () => submit(on.participant.url(round), id)),
      );
      expect(new Set(replies.map(({ text }) => text))).toEqual(new Set([SUCCESS_TEXT]));
      expect((await submit(on.participant.on(`no-${round}-${id}`, FAILURE), id)).status).toBe(409);
      // Only a local admin gets this, so the ends of the connection are known.
      expect((await fetch(`${url}/v1/tokens`)).status).toBe(200);
    }
    expect(on.participant.callsOf(round)).toHaveLength(2 * 20 * running.length);
    const { id, child } = await on.cluster.leader();
    await on.cluster.stop(id);
    expect(child?.exitCode).toBe(0);
  }
});
