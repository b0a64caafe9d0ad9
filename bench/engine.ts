// What a saga costs inside a node, without sockets: a replica of one node on a log that never waits for the
// disk, with services that answer at once. It says how much of a saga's processor time is our own, and is
// steadier than any measurement with real processes.
//
//   npm run bench -- engine                                    sagas a second, and their processor time
//   npm run bench -- engine --rounds 20 --sagas 5000           more rounds of fewer sagas
//   node --cpu-prof --import tsx bench/engine.ts               the same, with a profile
//
// Compare later rounds: in the first ones, V8 still compiles.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { openReplica, runSagas } from './lib/lone-replica.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '10' },
    sagas: { type: 'string', default: '10000' },
    clients: { type: 'string', default: '64' },
  },
});

const directory = mkdtempSync(join(tmpdir(), 'assent-engine-'));
const replica = await openReplica(directory);
const load = { count: Number(values.sagas), clients: Number(values.clients) };
try {
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    const { perSecond, micros } = await runSagas(replica, load);
    console.log(
      `round ${round}: ${perSecond} sagas/s, ${micros.toFixed(0)} µs of processor time each`,
    );
  }
} finally {
  await replica.stop();
  rmSync(directory, { recursive: true, force: true });
}
