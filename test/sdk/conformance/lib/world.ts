// What the cases of a test file share: a node, databases, and a folder.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { initialKeys } from '../../../../src/cli/init/signing-keys.ts';
import { parseKeys, serviceKeys } from '../../../../src/shared/signature/keys.ts';
import type { SdkEntry } from '../sdks/entry.ts';
import { type Database, type Dialect, startDatabase } from './databases.ts';
import { DevNode } from './node.ts';
import { buildTypeScript, type Edit } from './sdks.ts';
import { type Command, Service } from './service.ts';
import type { Tier } from './tiers.ts';

export interface Sdk {
  readonly command: Command;
  readonly tier: Tier;
  /** For the cases that do not kill it. */
  readonly service: Service;
  /** Below the full tier: the TypeScript service, which does what the SDK leaves out. */
  readonly worker?: Service;
}

export class World {
  readonly folder = mkdtempSync(join(tmpdir(), 'assent-conformance-'));
  readonly #signingKeys = initialKeys('HS256');
  readonly #stops: (() => Promise<void>)[] = [];
  #node: Promise<DevNode> | undefined;
  #worker: Promise<Service> | undefined;
  readonly #databases: Partial<Record<Dialect, Promise<Database>>> = {};

  /** Builds its test service, and starts that. */
  async sdk(entry: SdkEntry, edit?: Edit): Promise<Sdk> {
    const command = await entry.build(this.folder, edit);
    const service = await this.#startService(command);
    const sdk = { command, service, tier: entry.tier };
    if (entry.tier === 'full') return sdk;
    this.#worker ??= buildTypeScript(this.folder).then((built) => this.#startService(built));
    return { ...sdk, worker: await this.#worker };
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
    await Promise.allSettled([this.#node, this.#worker, ...Object.values(this.#databases)]);
    for (const stop of this.#stops) await stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #startService(command: Command): Promise<Service> {
    const service = await Service.start(command);
    this.#stops.push(() => service.kill());
    return service;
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
