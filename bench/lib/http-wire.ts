// dtm's HTTP API for load, as cheap as Node can: straight on sockets, with one request at a time on each,
// and bodies encoded once.

import { connect, type Socket } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { HttpMessages } from './http-messages.ts';
import type { Body, BranchCall, Expected, Route, Send, Wire } from './wire.ts';

const PREFIX = '/api/dtmsvr';
const PAYLOAD = '{"amount":30,"account":"a1"}';
const STATUS_LINES = { success: 'HTTP/1.1 200 ', failure: 'HTTP/1.1 409 ' };
const REFUSAL = /^HTTP\/1\.1 503 .*\r\nretry-after:/is;
const CLOSES = /\r\nconnection: *close/i;
/** Without a limit, requests that wait for a handshake would start ever more of them. */
const HANDSHAKES_MAX = 2;
const TIMEOUT_CHECK_MS = 100;
/** For all connections: each read is handled before the next. */
const READ_BUFFER = Buffer.alloc(64 * 1024);

interface Request {
  readonly text: string;
  /** Without a head if no response has come. */
  readonly done: (head?: string) => void;
}

interface Connection {
  readonly socket: Socket;
  done: Request['done'] | undefined;
  sentAtMs: number;
}

export class HttpWire implements Wire {
  refusalCount = 0;
  readonly #url: URL;
  readonly #connectionsMax: number;
  readonly #all = new Set<Connection>();
  readonly #idle: Connection[] = [];
  readonly #waiting: Request[] = [];
  /** From behind the path to the length of the body. */
  readonly #headers: string;
  readonly #secureContext: SecureContext | undefined;
  #handshakeCount = 0;
  #timeouts: NodeJS.Timeout | undefined;

  /** `ca`: trusted instead of Node's. */
  constructor(url: string, connections: number, token?: string, ca?: Buffer) {
    this.#url = new URL(url);
    this.#secureContext = this.#url.protocol === 'https:' ? createSecureContext({ ca }) : undefined;
    this.#connectionsMax = connections;
    const authorization = token === undefined ? '' : `authorization: Bearer ${token}\r\n`;
    this.#headers = ` HTTP/1.1\r\nhost: ${this.#url.host}\r\n${authorization}content-type: application/json\r\ncontent-length: `;
  }

  toServer(route: Route, body: Body, expected?: Expected): Send {
    const { pathname } = this.#url;
    const start = `POST ${pathname === '/' ? PREFIX : pathname}/${route}${this.#headers}`;
    const rest = `",${JSON.stringify(body).slice(1)}`;
    const otherBytes = Buffer.byteLength(`{"gid":"${rest}`);
    return (gid) =>
      this.#post(`${start}${otherBytes + gid.length}\r\n\r\n{"gid":"${gid}${rest}`, expected);
  }

  toBranch({ url, type, branchId, op }: BranchCall): Send {
    const start = `POST ${new URL(url).pathname}?branch_id=${branchId}&op=${op}&trans_type=${type}&gid=`;
    const rest = `${this.#headers}${PAYLOAD.length}\r\n\r\n${PAYLOAD}`;
    return (gid) => this.#post(start + gid + rest);
  }

  /** Closes the connection of a request that has timed out, as most HTTP clients do. */
  disconnectAfter(timeoutMs: number): this {
    this.#timeouts = setInterval(() => {
      const beforeMs = performance.now() - timeoutMs;
      for (const { socket, done, sentAtMs } of this.#all)
        if (done !== undefined && sentAtMs < beforeMs) socket.destroy();
    }, TIMEOUT_CHECK_MS);
    return this;
  }

  async close(): Promise<void> {
    clearInterval(this.#timeouts);
    for (const { done } of this.#waiting.splice(0)) done();
    for (const { socket } of this.#all) socket.destroy();
  }

  #post(text: string, expected: Expected = 'success'): Promise<boolean> {
    return new Promise((resolve) => {
      const done = (head = ''): void => resolve(head.startsWith(STATUS_LINES[expected]));
      this.#waiting.push({ text, done });
      this.#sendNext();
    });
  }

  #sendNext(): void {
    if (this.#idle.length === 0 && this.#all.size >= this.#connectionsMax) return;
    if (this.#idle.length === 0 && this.#handshakeCount >= HANDSHAKES_MAX) return;
    const request = this.#waiting.shift();
    if (request === undefined) return;
    const connection = this.#idle.pop() ?? this.#connect();
    connection.done = request.done;
    if (this.#timeouts !== undefined) connection.sentAtMs = performance.now();
    connection.socket.write(request.text);
  }

  #connect(): Connection {
    const responses = new HttpMessages((head) => {
      if (REFUSAL.test(head)) this.refusalCount += 1;
      connection.done?.(head);
      connection.done = undefined;
      if (CLOSES.test(head)) socket.destroy();
      else this.#idle.push(connection);
      this.#sendNext();
    });
    const { protocol, hostname, port } = this.#url;
    const isSecure = protocol === 'https:';
    const callback = (length: number): boolean => {
      responses.read(READ_BUFFER.toString('latin1', 0, length));
      return true;
    };
    const options = {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: Number(port || (isSecure ? 443 : 80)),
      secureContext: this.#secureContext,
      onread: { buffer: READ_BUFFER, callback },
    };
    const socket = (isSecure ? connectTls(options) : connect(options)).setNoDelay();
    const connection: Connection = { socket, done: undefined, sentAtMs: 0 };
    this.#all.add(connection);
    if (isSecure) this.#countHandshake(socket);
    // Its request reports it.
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#all.delete(connection);
      const at = this.#idle.indexOf(connection);
      if (at >= 0) this.#idle.splice(at, 1);
      connection.done?.();
      this.#sendNext();
    });
    return connection;
  }

  #countHandshake(socket: Socket): void {
    this.#handshakeCount += 1;
    const end = (): void => {
      socket.off('secureConnect', end).off('close', end);
      this.#handshakeCount -= 1;
      this.#sendNext();
    };
    socket.on('secureConnect', end).on('close', end);
  }
}
