// Runs client.ts on a machine.

import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { build } from 'esbuild';
import { expect } from 'vitest';
import { ROOT } from '../../../support/pattern-pages.ts';
import type { Machine } from '../box/machine.ts';
import { firstLine, NODE, quote } from '../box/shell.ts';
import type { Report } from './client.ts';

const CUT = /other side closed|ECONNRESET|Connection dropped/;

export async function installClient(machine: Machine): Promise<void> {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, 'client.ts')],
    bundle: true,
    write: false,
    platform: 'node',
    format: 'esm',
    banner: { js: "const require = process.getBuiltinModule('module').createRequire('/');" },
    define: { __dirname: '"/"' },
  });
  await machine.write('/opt/client.mjs', outputFiles[0]!.text);
  await machine.upload(join(ROOT, 'proto'), '/opt');
}

export interface Access {
  /** An IP address. */
  readonly host: string;
  readonly serviceToken: string;
  /** A service may not list the transactions. */
  readonly viewerToken: string;
}

/** `assent` runs the CLI with these words, and resolves with its output. Call it once for a cluster. */
export async function grantAccess(
  host: string,
  assent: (words: string) => Promise<string>,
): Promise<Access> {
  return {
    host,
    serviceToken: await assent('token create shop --role service'),
    viewerToken: await assent('token create audit --role viewer'),
  };
}

/**
 * Sends sagas to a cluster during `work`. Every request must succeed, and every saga too.
 * `killsNode`: a request may fail if its connection is cut.
 */
export async function withoutFailure(
  machine: Machine,
  { host, serviceToken, viewerToken }: Access,
  work: () => Promise<unknown>,
  killsNode = false,
): Promise<void> {
  const client = machine.spawn(
    `exec ${NODE} /opt/client.mjs ${host} ${machine.address} /opt/proto/dtmgimp.proto ${quote(serviceToken)} ${quote(viewerToken)}`,
  );
  await firstLine(client);
  const output = text(client.stdout);
  try {
    await work();
  } finally {
    client.stdin.end();
  }
  const { accepted, connections, failures, unfinished } = JSON.parse(await output) as Report;
  process.stdout.write(`${accepted} sagas were accepted, and ${failures.length} were not\n`);
  const others = failures.filter((failure) => !killsNode || !CUT.test(failure));
  expect({ failures: others, unfinished }).toEqual({ failures: [], unfinished: [] });
  expect(failures.length).toBeLessThanOrEqual(connections);
}
