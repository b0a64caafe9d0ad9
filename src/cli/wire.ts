// Sends one HTTP request to one node.
//
// Each request has its own connection, so a failed connect proves that the request was not sent. A
// reused connection could not prove that, so only reads may set `keepAlive`.

import type { IncomingMessage } from 'node:http';
import { certificatesInPem, privateKeyForTls } from '../shared/pem.ts';
import { Failure, fileFailure, messageOf, usageFailure } from './failure.ts';
import { readPemFile, readTextFile } from './input-files.ts';
import type { Globals } from './parameters.ts';
import type { Terminal } from './terminal.ts';

export interface Credentials {
  readonly token: string | undefined;
  readonly tls: Readonly<Record<'ca' | 'cert' | 'key', Buffer | undefined>>;
}

export interface WireRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  /** How long the connection may be silent before the request fails. */
  readonly idleTimeoutMs: number;
  readonly keepAlive?: boolean;
}

const CONNECT_MS_MAX = 5_000;
const RESPONSE_BYTES_MAX = 128 * 1_024 * 1_024;

const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, 'connection refused'],
  [/ENOTFOUND|EAI_AGAIN/, 'host not found'],
  [
    /ALERT.*(CERTIFICATE|UNKNOWN.CA)/i,
    'it requires a trusted client certificate (--cert and --key)',
  ],
  [/SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/, 'its certificate is not trusted (--ca)'],
  [/WRONG.VERSION.NUMBER|PACKET.LENGTH.TOO.LONG/i, 'it does not use TLS (use http://)'],
  [/ECONNRESET|EPIPE/, 'it closed the connection'],
];

export class NoResponse extends Failure {
  readonly mayHaveArrived: boolean;

  constructor(endpoint: string, error: unknown, mayHaveArrived: boolean) {
    const text = `${(error as NodeJS.ErrnoException).code ?? ''} ${messageOf(error)}`;
    const cause = CAUSES.find(([pattern]) => pattern.test(text))?.[1] ?? messageOf(error);
    super('unreachable', 'UNREACHABLE', `${endpoint}: ${cause}`);
    this.mayHaveArrived = mayHaveArrived;
  }
}

/** @throws Failure */
export function credentialsOf(
  { tokenFile, ca, cert, key }: Globals,
  { environment }: Terminal,
): Credentials {
  const { ASSENT_TOKEN = '' } = environment;
  const token = (
    tokenFile === undefined ? ASSENT_TOKEN || undefined : readTextFile(tokenFile)
  )?.trim();
  if (token !== undefined && !/^[!-~]+$/.test(token))
    throw usageFailure(`${tokenFile ?? 'ASSENT_TOKEN'} must hold one token, and nothing else`);
  if ((cert === undefined) !== (key === undefined))
    throw usageFailure('--cert and --key must be given together');
  const tls = tlsOf({ ca, cert, key });
  try {
    if (cert !== undefined) process.getBuiltinModule('node:tls').createSecureContext(tls);
  } catch (error) {
    throw usageFailure(
      `--cert and --key must be a certificate and its key, as PEM: ${messageOf(error)}`,
    );
  }
  return { token, tls };
}

/** @throws Failure */
function tlsOf({ ca, cert, key }: Pick<Globals, 'ca' | 'cert' | 'key'>): Credentials['tls'] {
  const certificatesAt = (path: string | undefined): Buffer | undefined => {
    if (path === undefined) return undefined;
    const { blocks, problem = '' } = certificatesInPem(readPemFile(path));
    if (blocks.length === 0) throw fileFailure(path, `it ${problem}`);
    return Buffer.from(blocks.join(''));
  };
  return {
    ca: certificatesAt(ca),
    cert: certificatesAt(cert),
    key: key === undefined ? undefined : Buffer.from(privateKeyForTls(readPemFile(key))),
  };
}

/** Resolves when the response headers arrive. @throws NoResponse */
export function send(
  endpoint: string,
  wireRequest: WireRequest,
  credentials: Credentials,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { method, path, body, idleTimeoutMs, keepAlive = false } = wireRequest;
  const { token, tls } = credentials;
  const isTls = endpoint.startsWith('https:');
  // Not imported: an ESM import of node:http also loads Node's fetch implementation, which takes
  // longer than most commands.
  const { request } = isTls
    ? process.getBuiltinModule('node:https')
    : process.getBuiltinModule('node:http');
  const headers = {
    'user-agent': 'assent-cli',
    ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
  };
  return new Promise((resolve, reject) => {
    let isConnected = false;
    let response: IncomingMessage | undefined;
    const timeout = Math.min(idleTimeoutMs, CONNECT_MS_MAX);
    const sent = request(endpoint, {
      method,
      path,
      headers,
      signal,
      timeout,
      agent: keepAlive ? undefined : false,
      ...tls,
    });
    sent.once('socket', (socket) => {
      const connected = (): void => {
        isConnected = true;
        socket.setTimeout(idleTimeoutMs);
      };
      if (sent.reusedSocket) connected();
      else socket.once(isTls ? 'secureConnect' : 'connect', connected);
    });
    sent.on('timeout', () => (response ?? sent).destroy(new Error('it did not respond in time')));
    sent.on('error', (error: NodeJS.ErrnoException) => {
      // The node may have closed the idle connection at this moment.
      if (sent.reusedSocket && response === undefined && error.code === 'ECONNRESET')
        resolve(send(endpoint, { ...wireRequest, keepAlive: false }, credentials, signal));
      else reject(new NoResponse(endpoint, error, isConnected));
    });
    sent.once('response', (head) => {
      response = head;
      resolve(head);
    });
    sent.end(body);
  });
}

/** @throws NoResponse if the response is truncated */
export async function* chunksOf(
  endpoint: string,
  response: IncomingMessage,
): AsyncGenerator<Buffer> {
  try {
    yield* response;
  } catch (error) {
    throw new NoResponse(endpoint, error, true);
  }
}

/** @throws NoResponse */
export async function bodyOf(endpoint: string, response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunksOf(endpoint, response)) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > RESPONSE_BYTES_MAX)
      throw new NoResponse(endpoint, 'its response is too large', true);
  }
  return Buffer.concat(chunks).toString();
}
