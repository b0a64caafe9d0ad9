// Restate's server, from its npm package. Its log is fsynced by default, and with three nodes on two of them.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ServerProcess, temporaryFolder } from '../../test/sdk/databases/server-process.ts';
import { freePort } from '../../test/support/free-ports.ts';
import type { StartServers } from './servers.ts';

const PACKAGE = join(
  import.meta.dirname,
  `peers/node_modules/@restatedev/restate-server-linux-${process.arch}`,
);
/** On two cores, fewer partitions than the default of 24 batch better. */
const PARTITIONS = Number(process.env['ASSENT_BENCH_RESTATE_PARTITIONS'] ?? 1);

interface Ports {
  readonly fabric: number;
  readonly admin: number;
  readonly ingress: number;
}

const url = (port: number): string => `http://127.0.0.1:${port}`;

function configuration(own: Ports, all: readonly Ports[]): string {
  return `
node-name = "node-${own.fabric}"
auto-provision = ${own === all[0]}
default-replication = ${Math.ceil(all.length / 2)}
default-num-partitions = ${PARTITIONS}
listen-mode = "tcp"
bind-ip = "127.0.0.1"
advertised-host = "127.0.0.1"
bind-port = ${own.fabric}
disable-telemetry = true
log-filter = "error"
shutdown-timeout = "1s"
[metadata-client]
addresses = ${JSON.stringify(all.map(({ fabric }) => url(fabric)))}
[log-server]
rocksdb-disable-wal-fsync = false
[admin]
bind-port = ${own.admin}
disable-web-ui = true
[ingress]
bind-port = ${own.ingress}
`;
}

export const startRestate: StartServers = async (nodes, defer) => {
  const all: Ports[] = [];
  while (all.length < nodes) {
    all.push({ fabric: await freePort(), admin: await freePort(), ingress: await freePort() });
  }
  const start = async (own: Ports) => {
    const directory = await temporaryFolder('bench-restate');
    await writeFile(join(directory, 'restate.toml'), configuration(own, all));
    const server = await ServerProcess.start({
      binary: join(PACKAGE, 'bin/restate-server'),
      parameters: ['--no-logo', '--config-file', 'restate.toml'],
      port: own.admin,
      directory,
      stopSignal: 'SIGKILL',
      // A query is answered when every partition has a leader.
      probe: async () => {
        const answer = await fetch(`${url(own.admin)}/query`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify({ query: 'SELECT count(*) FROM sys_invocation_status' }),
          signal: AbortSignal.timeout(5_000),
        });
        const text = await answer.text();
        if (!answer.ok) throw new Error(text);
      },
    });
    defer(() => server.stop());
    return server.pid ?? 0;
  };
  const { version } = JSON.parse(readFileSync(join(PACKAGE, 'package.json'), 'utf8')) as {
    readonly version: string;
  };
  return {
    version,
    addresses: [url(all[0]?.admin ?? 0), ...all.map(({ ingress }) => url(ingress))],
    pids: await Promise.all(all.map(start)),
  };
};
