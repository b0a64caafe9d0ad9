// What the fast path saves: the leader's CPU time for a saga without it, as a ratio to that with it.
//
//   npm run bench -- fast-path --nodes 3 --rounds 41
//
// One process serves both ways in alternating rounds, so changes in the machine's speed hit both. A
// first request with an empty header leaves the rest of its connection to Node's parser.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { cpuMicros, startListener, stopProcess } from '../test/support/processes.ts';
import { startAssent } from './lib/systems.ts';

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '3' }, rounds: { type: 'string', default: '41' } },
});

const CLIENTS = 64;
const SAGAS_PER_ROUND = 1_500;
const WARMUP_ROUNDS = 8;

let sagaCount = 0;

async function send(socket: Socket, request: string): Promise<void> {
  socket.write(request);
  const [response] = (await once(socket, 'data')) as [Buffer];
  if (!response.includes('HTTP/1.1 200')) throw new Error(response.toString());
}

function clientsOf(url: string, header: string): Promise<Socket[]> {
  const { hostname: host, port } = new URL(url);
  const open = async (): Promise<Socket> => {
    const socket = connect({ host, port: Number(port), noDelay: true });
    await send(socket, `GET /api/ping HTTP/1.1\r\nHost: ${host}\r\n${header}\r\n`);
    return socket;
  };
  return Promise.all(Array.from({ length: CLIENTS }, open));
}

/** CPU microseconds for each saga. */
async function round(sockets: readonly Socket[], pid: number, service: string): Promise<number> {
  const step = { action: `${service}/do`, compensate: `${service}/undo` };
  const saga = {
    trans_type: 'saga',
    wait_result: true,
    steps: [step, step],
    payloads: ['{}', '{}'],
  };
  const [lastCount, before] = [sagaCount + SAGAS_PER_ROUND, cpuMicros(pid)];
  const submitAll = async (socket: Socket): Promise<void> => {
    while (sagaCount < lastCount) {
      sagaCount += 1;
      const body = JSON.stringify({ gid: `saga-${1e7 + sagaCount}`, ...saga });
      const head = `Host: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
      await send(socket, `POST /api/dtmsvr/submit HTTP/1.1\r\n${head}\r\n\r\n${body}`);
    }
  };
  await Promise.all(sockets.map(submitAll));
  return (cpuMicros(pid) - before) / SAGAS_PER_ROUND;
}

function quartiles(numbers: readonly number[], digits: number): string {
  const sorted = numbers.toSorted((one, other) => one - other);
  const at = (share: number) => sorted[Math.round(share * (sorted.length - 1))]?.toFixed(digits);
  return `${at(0.5)} (${at(0.25)}–${at(0.75)})`;
}

const service = await startListener(`${import.meta.dirname}/lib/participants.ts`, []);
const system = await startAssent({ nodes: Number(values.nodes) });
try {
  const { urls, workers } = await system.target();
  const [url = '', pid = 0] = [urls[0], workers[0]?.pid];
  const ways = [await clientsOf(url, ''), await clientsOf(url, 'X:\r\n')];
  const [fast, ratios]: [number[], number[]] = [[], []];
  for (let number = -WARMUP_ROUNDS; number < Number(values.rounds); number += 1) {
    const micros = [0, 0];
    for (const way of number % 2 === 0 ? [0, 1] : [1, 0]) {
      micros[way] = await round(ways[way] ?? [], pid, `http://127.0.0.1:${service.port}`);
    }
    const [withIt = 0, without = 0] = micros;
    if (number < 0) continue;
    fast.push(withIt);
    ratios.push(without / withIt);
  }
  for (const socket of ways.flat()) socket.destroy();
  const load = loadavg()[0]?.toFixed(1);
  console.log(`${quartiles(fast, 0)} µs; without it × ${quartiles(ratios, 2)}; load ${load}`);
} finally {
  await system.stop();
  await stopProcess(service.child);
}
