// A node's own HTTP/2 against grpc-go, as its client and as a service: grpc-go/main.go says what must hold.
// Needs a build and Go.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { LocalCluster } from '../../support/local-cluster.ts';

const cluster = await LocalCluster.create({
  nodes: 1,
  extraConfig: 'api: { grpcConnectionAgeMs: 300, headerBytesMax: 65536 }',
});
try {
  await cluster.startAll();
  const { grpcAddress } = await cluster.leader();
  execFileSync('go', ['run', '-C', join(import.meta.dirname, 'grpc-go'), '.', grpcAddress], {
    stdio: 'inherit',
    env: {
      ...process.env,
      GOFLAGS: '-mod=readonly -buildvcs=false',
      GOTOOLCHAIN: 'local',
      GOWORK: 'off',
    },
  });
} finally {
  await cluster.destroy();
}
