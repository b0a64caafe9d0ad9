// A rehearsal's HTTP client and service. They work on bare sockets, because V8 would spend more time
// on compiling node:http for them than on the code that is to be warmed. Every message is small and
// written at once, so on loopback one read brings it all.

import { connect, type Socket } from 'node:net';
import type { ScriptedRequest } from './script.ts';
import { type Client, LOOPBACK, listenOnLoopback, type Service } from './wire.ts';

const JSON_HEADERS = 'content-type: application/json\r\ncontent-length:';
const SUCCESS = '{"dtm_result":"SUCCESS"}';
const ANSWER = `HTTP/1.1 200 OK\r\n${JSON_HEADERS} ${SUCCESS.length}\r\n\r\n${SUCCESS}`;

export async function startHttpService(secret: string): Promise<Service> {
  const { address, close } = await listenOnLoopback((socket) => {
    socket.on('data', (bytes: Buffer) => {
      if (bytes.includes(`POST /${secret}/`) && !socket.writableNeedDrain) socket.write(ANSWER);
      else socket.destroy();
    });
  });
  return { address, url: `http://${address}/${secret}`, close };
}

/** One request at a time. */
export class HttpClient implements Client {
  readonly #socket: Socket;
  #answered: ((text: string) => void) | undefined;

  constructor(port: number) {
    this.#socket = connect({ host: LOOPBACK, port, noDelay: true });
    this.#socket.on('data', (bytes: Buffer) => this.#answered?.(bytes.toString('latin1')));
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => this.#answered?.('the connection was closed'));
  }

  send({ route, body }: ScriptedRequest): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new Error(`${route}: the connection was closed`);
      this.#answered = (answer) => {
        if (answer.startsWith('HTTP/1.1 200 ')) resolve();
        else reject(new Error(`${route}: ${answer}`));
      };
      const text = JSON.stringify(body);
      const head = `POST /api/dtmsvr/${route} HTTP/1.1\r\nhost: ${LOOPBACK}\r\n${JSON_HEADERS}`;
      this.#socket.write(`${head} ${text.length}\r\n\r\n${text}`);
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}
