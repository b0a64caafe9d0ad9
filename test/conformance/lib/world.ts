// What the cases of a test file share: a node, a database, and a folder.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { initialKeys } from '../../../src/cli/init/signing-keys.ts';
import { barrierSchema } from '../../../src/client/index.ts';
import { parseKeys, serviceKeys } from '../../../src/shared/signature/keys.ts';
import { startPostgreSql } from '../../databases/postgresql.ts';
import { DevNode } from './node.ts';
import { type Command, Service } from './service.ts';

export interface Sdk {
  readonly command: Command;
  /** For the cases that do not kill it. */
  readonly service: Service;
}

export interface Database {
  readonly url: string;
  /** The ops of the handlers and local transactions that have committed, in their order. */
  effects(gid: string): Promise<readonly string[]>;
  /** Deletes the barrier's rows. */
  prune(gid: string): Promise<unknown>;
}

export class World {
  readonly folder = mkdtempSync(join(tmpdir(), 'assent-conformance-'));
  readonly #signingKeys = initialKeys('HS256');
  readonly #stops: (() => Promise<void>)[] = [];
  #node: Promise<DevNode> | undefined;
  #database: Promise<Database> | undefined;

  async sdk(command: Command): Promise<Sdk> {
    const service = await Service.start(command);
    this.#stops.push(() => service.kill());
    return { command, service };
  }

  /** It signs its calls. */
  node(): Promise<DevNode> {
    this.#node ??= this.#startNode();
    return this.#node;
  }

  database(): Promise<Database> {
    this.#database ??= this.#startDatabase();
    return this.#database;
  }

  /** The keys with which a service at this origin verifies the node's calls. */
  serviceKeysFile(audience: string): string {
    return this.file(serviceKeys(parseKeys(this.#signingKeys), [audience]));
  }

  file(content: object): string {
    const path = join(mkdtempSync(join(this.folder, 'file-')), 'content.json');
    writeFileSync(path, JSON.stringify(content), { mode: 0o600 });
    return path;
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#node, this.#database]);
    for (const stop of this.#stops) await stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #startNode(): Promise<DevNode> {
    const node = await DevNode.start(this.folder, [
      `--participants.signingKeysFile=${this.file(this.#signingKeys)}`,
    ]);
    this.#stops.push(() => node.stop());
    return node;
  }

  async #startDatabase(): Promise<Database> {
    const server = await startPostgreSql();
    if (server.kind === 'skipped') throw new Error(`the suite needs PostgreSQL: ${server.reason}`);
    this.#stops.push(() => server.stop());
    const query = async (text: string, values: string[] = []) => {
      const client = new pg.Client({ connectionString: server.url });
      await client.connect();
      return client.query<{ op: string }>(text, values).finally(() => client.end());
    };
    await query(
      [
        ...barrierSchema('postgres'),
        'CREATE TABLE effect (id SERIAL PRIMARY KEY, gid TEXT, op TEXT)',
      ].join(';'),
    );
    return {
      url: server.url,
      prune: (gid) => query('DELETE FROM dtm_barrier.barrier WHERE gid = $1', [gid]),
      async effects(gid) {
        const { rows } = await query('SELECT op FROM effect WHERE gid = $1 ORDER BY id', [gid]);
        return rows.map(({ op }) => op);
      },
    };
  }
}
