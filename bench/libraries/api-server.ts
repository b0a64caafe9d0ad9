// A node's HTTP API over an engine that accepts everything at once.
//
// Run as its own process: prints "listening PORT", then its CPU usage for each line of input.

import { applied, testApi } from '../../test/unit/server/fakes.ts';

const { api, coordinator } = testApi();
const outcome = applied();
coordinator.execute = async () => outcome;
const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
console.log(`listening ${port}`);
process.stdin
  .on('data', () => console.log(JSON.stringify(process.cpuUsage())))
  .on('end', () => process.exit(0));
