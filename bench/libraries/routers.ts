// A saga's submit, served by `ApiServer` directly and through Fastify.

import { once } from 'node:events';
import { startListener, stopProcess } from '../../test/support/processes.ts';
import { HttpWire } from '../lib/http-wire.ts';
import type { Route } from '../lib/wire.ts';
import type { Pair } from './pair.ts';

const STEP = { action: 'http://bank.test/in', compensate: 'http://bank.test/inUndo' };
const SAGA = { trans_type: 'saga', steps: [STEP, STEP], payloads: ['{}', '{}'] };

export async function routers(): Promise<Pair> {
  const { child, port } = await startListener(`${import.meta.dirname}/api-server.ts`, []);
  const wire = new HttpWire(`http://127.0.0.1:${port}`, 64);
  return {
    own: wire.toServer('submit', SAGA),
    // Only an exact path is served directly, so an empty query leads through Fastify.
    library: wire.toServer('submit?' as Route, SAGA),
    cpuUsage: async () => {
      child.stdin!.write('\n');
      const [line] = (await once(child.stdout!, 'data')) as [Buffer];
      return JSON.parse(line.toString()) as NodeJS.CpuUsage;
    },
    close: async () => {
      await wire.close();
      await stopProcess(child);
    },
  };
}
