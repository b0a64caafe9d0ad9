// What the cases of a test file share: a node, databases, and a folder.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { initialKeys } from '../../../src/cli/init/signing-keys.ts';
import { parseKeys, serviceKeys } from '../../../src/shared/signature/keys.ts';
import { type Database, type Dialect, startDatabase } from './databases.ts';
import { DevNode } from './node.ts';
import { type Command, Service } from './service.ts';

export interface Sdk {
  readonly command: Command;
  /** For the cases that do not kill it. */
  readonly service: Service;
}

export class World {
  readonly folder = mkdtempSync(join(tmpdir(), 'assent-conformance-'));
  readonly #signingKeys = initialKeys('HS256');
  readonly #stops: (() => Promise<void>)[] = [];
  #node: Promise<DevNode> | undefined;
  readonly #databases: Partial<Record<Dialect, Promise<Database>>> = {};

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

  database(dialect: Dialect = 'postgres'): Promise<Database> {
    this.#databases[dialect] ??= this.#startDatabase(dialect);
    return this.#databases[dialect];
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
    await Promise.allSettled([this.#node, ...Object.values(this.#databases)]);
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

  async #startDatabase(dialect: Dialect): Promise<Database> {
    const database = await startDatabase(dialect);
    this.#stops.push(() => database.stop());
    return database;
  }
}
