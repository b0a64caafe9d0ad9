// A real node, and what the suite asks it behind the SDK's back.

import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { type DevProcess, startDevProcess } from '../../../support/dev-process.ts';
import { exchange, post } from './http.ts';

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
  #process: DevProcess;

  private constructor(started: DevProcess) {
    this.#process = started;
    this.origin = started.url;
  }

  static async start(folder: string, flags: readonly string[]): Promise<DevNode> {
    // A busy machine must not make the node repeat a call.
    const words = ['--transactions.requestTimeoutMs=30000', ...flags];
    return new DevNode(await startDevProcess(mkdtempSync(join(folder, 'node-')), { words }));
  }

  /** Kills the node, and starts it again with its data and its ports. */
  async restart(): Promise<void> {
    this.#process = await this.#process.restart();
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

  stop(): Promise<void> {
    return this.#process.kill();
  }
}
