// A real node, and what the suite asks it behind the SDK's back.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../../support/free-ports.ts';
import { exchange, post } from './http.ts';
import { ROOT } from './sdks.ts';

export interface TransactionRecord {
  readonly status: string;
  readonly name?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

interface Explanation {
  readonly obstacle?: { readonly errorKind: string; readonly nextTryMs: number | null } | null;
}

export class DevNode {
  readonly origin: string;
  readonly #args: readonly string[];
  #child!: ChildProcess;

  private constructor(args: readonly string[], origin: string) {
    this.#args = args;
    this.origin = origin;
  }

  static async start(folder: string, flags: readonly string[]): Promise<DevNode> {
    const [http = 0, grpc = 0, peer = 0] = await freePorts(3);
    const args = [
      join(ROOT, 'dist/server/assent-node.cjs'),
      '--dev',
      `--node.dataDir=${mkdtempSync(join(folder, 'node-'))}`,
      `--listen.httpPort=${http}`,
      `--listen.grpcPort=${grpc}`,
      `--listen.peerPort=${peer}`,
      // A busy machine must not make the node repeat a call.
      '--transactions.requestTimeoutMs=30000',
      ...flags,
    ];
    const node = new DevNode(args, `http://127.0.0.1:${http}`);
    await node.#spawn();
    return node;
  }

  /** Kills the node, and starts it again with its data and its ports. */
  async restart(): Promise<void> {
    await this.stop();
    await this.#spawn();
  }

  async #spawn(): Promise<void> {
    const child = spawn(process.execPath, this.#args, { stdio: ['ignore', 'pipe', 'pipe'] });
    this.#child = child;
    let output = '';
    await new Promise<void>((resolve, reject) => {
      const read = (chunk: Buffer): void => {
        output += chunk.toString();
        if (output.includes('is ready')) resolve();
      };
      child.stdout.on('data', read);
      child.stderr.on('data', read);
      child.once('close', () =>
        reject(new Error(`the node did not start. Has "npm run build" run?\n${output}`)),
      );
    });
  }

  async query(gid: string): Promise<TransactionRecord | undefined> {
    const target = `/api/dtmsvr/query?gid=${encodeURIComponent(gid)}`;
    const { body } = await exchange(this.origin, { method: 'GET', target });
    return (
      (JSON.parse(body) as { transaction?: TransactionRecord | null }).transaction ?? undefined
    );
  }

  async explain(gid: string): Promise<Explanation> {
    const target = `/v1/transactions/${encodeURIComponent(gid)}/explanation`;
    return JSON.parse((await exchange(this.origin, { method: 'GET', target })).body) as Explanation;
  }

  /** As an operator. Resolves with whether the node has accepted it. */
  async repair(
    gid: string,
    action: 'retry' | 'abort' | 'restart' | 'force-stop' | 'signal' | 'resolve-branch',
    body: object = {},
  ): Promise<boolean> {
    const target = `/v1/transactions/${encodeURIComponent(gid)}/${action}`;
    return (await post(this.origin, target, { reason: 'conformance', ...body })).status === 200;
  }

  /** Needs the flag `--time-skipping`. */
  async skip(skipMs: number): Promise<void> {
    const { status, body } = await post(this.origin, '/v1/dev/time', { skipMs });
    if (status !== 200) throw new Error(`time was not skipped: ${status} ${body}`);
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exited;
  }
}
