// The floor to compare with: what a saga costs when nothing is done but to replicate and to call.
//
// One leader and two followers. The leader takes dtm's submit of a saga, has it flushed to disk by a
// majority, calls the branches over HTTP one after the other, has a second record flushed by a
// majority, and answers. It checks nothing, remembers nothing, repeats nothing and elects nobody.
// No system that keeps its promises can be as cheap on the same platform.
//
//   npm run bench -- compare --systems floor              measures it
//   node --import tsx bench/lib/floor.ts follower FILE        by hand: prints "listening PORT"
//   node --import tsx bench/lib/floor.ts leader FILE PORT PORT
//
// Each process ends when its standard input closes.

import { once } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { connect, createServer } from 'node:net';
import type { Dispatcher } from 'undici';
import { Pool } from 'undici';
import {
  acknowledge,
  FloorFile,
  receiveAcknowledgements,
  receiveBatches,
  sendBatch,
} from './floor-log.ts';

const CONNECTIONS_TO_A_PARTICIPANT = 128;
const ANSWER = '{"dtm_result":"SUCCESS"}';
const ANSWER_HEADERS = { 'content-type': 'application/json', 'content-length': ANSWER.length };
const CALL_HEADERS = { 'content-type': 'application/json' };

/** Records gather while the batch before them is being flushed; nothing waits for a timer. */
class ReplicatedLog {
  readonly #file: FloorFile;
  readonly #followers: readonly Socket[];
  /** The last batch that each process has flushed, this one first. */
  readonly #flushed: number[];
  #records: Buffer[] = [];
  #waiting: (() => void)[] = [];
  #isFlushing = false;
  #last = 0;
  /** Who waits for which batch, oldest first. */
  readonly #sent: { readonly number: number; readonly waiting: readonly (() => void)[] }[] = [];

  constructor(file: FloorFile, followers: readonly Socket[]) {
    this.#file = file;
    this.#followers = followers;
    this.#flushed = [0, ...followers.map(() => 0)];
    followers.forEach((follower, at) => {
      receiveAcknowledgements(follower, (number) => this.#flushedBy(at + 1, number));
    });
  }

  /** Resolves when a majority has flushed the record. */
  append(record: Buffer): Promise<void> {
    return new Promise((resolve) => {
      this.#records.push(record);
      this.#waiting.push(resolve);
      // The other requests of this turn of the event loop go into the same batch.
      if (this.#records.length === 1 && !this.#isFlushing) setImmediate(() => this.#flush());
    });
  }

  #flush(): void {
    const records = Buffer.concat(this.#records);
    this.#last += 1;
    const number = this.#last;
    this.#sent.push({ number, waiting: this.#waiting });
    this.#records = [];
    this.#waiting = [];
    this.#isFlushing = true;
    for (const follower of this.#followers) sendBatch(follower, number, records);
    this.#file.append(records, () => {
      this.#isFlushing = false;
      this.#flushedBy(0, number);
      if (this.#records.length > 0) setImmediate(() => this.#flush());
    });
  }

  #flushedBy(member: number, number: number): void {
    this.#flushed[member] = number;
    const newestFirst = this.#flushed.toSorted((a, b) => b - a);
    const byMajority = newestFirst[Math.floor(newestFirst.length / 2)] ?? 0;
    while (this.#sent[0] !== undefined && this.#sent[0].number <= byMajority) {
      for (const resolve of this.#sent.shift()?.waiting ?? []) resolve();
    }
  }
}

interface Saga {
  readonly gid: string;
  readonly steps: readonly { readonly action: string }[];
  readonly payloads: readonly string[];
}

/** Resolves with the status once the whole answer is there. */
class Answer implements Dispatcher.DispatchHandler {
  readonly #resolve: (status: number) => void;
  readonly #reject: (error: Error) => void;
  #status = 0;

  constructor(resolve: (status: number) => void, reject: (error: Error) => void) {
    this.#resolve = resolve;
    this.#reject = reject;
  }
  onRequestStart(): void {}
  onResponseStart(_controller: Dispatcher.DispatchController, status: number): void {
    this.#status = status;
  }
  onResponseData(): void {}
  onResponseEnd(): void {
    this.#resolve(this.#status);
  }
  onResponseError(_controller: Dispatcher.DispatchController, error: Error): void {
    this.#reject(error);
  }
}

class Participants {
  readonly #pools = new Map<string, Pool>();

  call(url: string, query: string, body: string | undefined): Promise<number> {
    const pathAt = url.indexOf('/', 'http://'.length);
    const pool = this.#poolOf(url.slice(0, pathAt));
    const path = url.slice(pathAt) + query;
    return new Promise((resolve, reject) => {
      pool.dispatch(
        { method: 'POST', path, headers: CALL_HEADERS, body: body ?? '' },
        new Answer(resolve, reject),
      );
    });
  }

  #poolOf(origin: string): Pool {
    let pool = this.#pools.get(origin);
    if (pool === undefined) {
      pool = new Pool(origin, { connections: CONNECTIONS_TO_A_PARTICIPANT });
      this.#pools.set(origin, pool);
    }
    return pool;
  }
}

function bodyOf(request: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const [first] = chunks;
      resolve(chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks));
    });
  });
}

async function carryOut(body: Buffer, log: ReplicatedLog, participants: Participants) {
  const { gid, steps, payloads } = JSON.parse(body.toString()) as Saga;
  await log.append(body);
  for (const [at, { action }] of steps.entries()) {
    if (action === '') continue;
    const query = `?branch_id=0${at + 1}&gid=${gid}&op=action&trans_type=saga`;
    const status = await participants.call(action, query, payloads[at]);
    if (status !== 200)
      throw new Error(`${action} answered ${status}, and the floor repeats nothing`);
  }
  await log.append(Buffer.from(`${gid} succeeded`));
}

async function lead(file: FloorFile, followerPorts: readonly number[]): Promise<number> {
  const followers = followerPorts.map((port) =>
    connect({ port, host: '127.0.0.1', noDelay: true }),
  );
  await Promise.all(followers.map((follower) => once(follower, 'connect')));
  const log = new ReplicatedLog(file, followers);
  const participants = new Participants();
  const server = createHttpServer((request, response) => {
    // Whatever fails ends the process.
    void bodyOf(request)
      .then((body) => carryOut(body, log, participants))
      .then(() => response.writeHead(200, ANSWER_HEADERS).end(ANSWER));
  });
  server.keepAliveTimeout = 60_000;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Flushes what has arrived during the flush before, all at once. */
async function follow(file: FloorFile): Promise<number> {
  const server = createServer({ noDelay: true }, (leader) => {
    let batches: Buffer[] = [];
    let last = 0;
    const flush = () => {
      file.appendAndWait(Buffer.concat(batches));
      batches = [];
      acknowledge(leader, last);
    };
    receiveBatches(leader, (number, records) => {
      last = number;
      batches.push(records);
      if (batches.length === 1) setImmediate(flush);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

const [role, path, ...followerPorts] = process.argv.slice(2);
if (path === undefined || (role !== 'leader' && role !== 'follower'))
  throw new Error('usage: floor.ts follower FILE | floor.ts leader FILE FOLLOWER_PORT…');
const file = new FloorFile(path);
const port = role === 'leader' ? await lead(file, followerPorts.map(Number)) : await follow(file);
console.log(`listening ${port}`);
process.stdin.resume().on('end', () => process.exit(0));
