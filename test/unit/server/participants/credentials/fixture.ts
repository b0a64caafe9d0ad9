// The real callers with credentials and signing keys from files of the test.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { BranchCall, CallOutcome } from '../../../../../src/engine/targets/index.ts';
import { guardedRequest } from '../../../../../src/server/egress/index.ts';
import {
  CredentialCaller,
  CredentialStore,
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  HttpCaller,
  JsonRpcCaller,
  ProtocolCaller,
  SigningKeys,
} from '../../../../../src/server/participants/index.ts';
import { policyWith, served, trustingThread } from '../../../../support/guarded-callers.ts';
import { SeededRandom } from '../../../../support/raft-memory.ts';
import { REAL_CLOCK } from '../../../../support/real-clock.ts';
import { RecordingLog } from '../../fakes.ts';

type Contents = Readonly<Record<string, string | Uint8Array>>;

export function folderWith(contents: Contents) {
  const folder = mkdtempSync(join(tmpdir(), 'assent-credentials-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = (name: string): string => join(folder, name);
  const write = (more: Contents): void => {
    for (const [name, text] of Object.entries(more))
      writeFileSync(path(name), text, { mode: 0o600 });
  };
  write(contents);
  return { path, write };
}

/** `targets`: the entries, or the text of the file. */
export function storeWith(targets: readonly object[] | string, contents: Contents = {}) {
  const text = typeof targets === 'string' ? targets : JSON.stringify({ targets });
  const files = folderWith({ 'credentials.yaml': text, ...contents });
  const { egress } = policyWith();
  const logger = new RecordingLog();
  const store = new CredentialStore({
    path: files.path('credentials.yaml'),
    isStrict: true,
    environment: { API_KEY: 'key-from-variable' },
    clock: REAL_CLOCK,
    logger,
    request: (url, request) => guardedRequest(egress, url, request),
  });
  return { ...files, store, logger, egress };
}

/** With a file `keys.json`, calls are signed. */
export async function callerWith(targets: readonly object[], contents: Contents = {}) {
  const made = storeWith(targets, contents);
  const { egress, store, logger, path } = made;
  const keys =
    'keys.json' in contents
      ? new SigningKeys({ path: path('keys.json'), isStrict: true, clock: REAL_CLOCK, logger })
      : undefined;
  const ports = {
    clock: REAL_CLOCK,
    random: new SeededRandom(1),
    egress,
    ...egress.services,
    tlsThreadFile: await trustingThread(),
    sign: keys?.signAs(() => 'cluster-1'),
  };
  const longTimeouts = { connectTimeoutMs: 30_000, sendDelayMsMax: 30_000, watchMs: 0 };
  const config = { ...DEFAULT_PARTICIPANTS_CONFIG, ...longTimeouts };
  const http = new HttpCaller({ ...ports }, config);
  const grpc = new GrpcCaller(ports, config);
  const inner = new ProtocolCaller({
    http,
    grpc,
    'json-rpc': new JsonRpcCaller(http, ports.random),
  });
  const caller = new CredentialCaller(inner, store, REAL_CLOCK, config);
  onTestFinished(() => caller.close());
  const call = (url: string, over: Partial<BranchCall> = {}, mayWrite = () => true) =>
    new Promise<CallOutcome>((resolve) => {
      const ids = { gid: 'g', type: 'saga', branchId: '01', op: 'action' } as const;
      // With this protocol, the form of the URL chooses the transport.
      const how = { url, protocol: 'json-rpc', headers: {}, timeoutMs: 30_000 } as const;
      const rest = { payload: Buffer.from('{"cents":1}'), principals: ['shop'], ...over };
      caller.call({ ...ids, ...how, ...rest }, mayWrite, resolve);
    });
  return { ...made, keys, call };
}

export type Seen = Pick<IncomingMessage, 'headers' | 'method' | 'url'> & { readonly body: Buffer };

/** Without `answer`, it redirects to the parameter `to`, or answers 200. */
export async function service(answer?: (seen: Seen, response: ServerResponse) => unknown) {
  const seen: Seen[] = [];
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const { headers, method, url = '' } = request;
      const one = { headers, method, url, body: Buffer.concat(chunks) };
      seen.push(one);
      const location = new URL(url, 'http://service').searchParams.get('to');
      if (answer !== undefined) answer(one, response);
      else if (location === null) response.end('{"dtm_result":"SUCCESS"}');
      else response.writeHead(307, { location }).end();
    });
  });
  const { url } = await served(server);
  const sent = (name: string) => seen.map(({ headers }) => headers[name]);
  return { url, seen, sent };
}

export function via(from: string, to: string): string {
  return `${from}?to=${encodeURIComponent(to)}`;
}
