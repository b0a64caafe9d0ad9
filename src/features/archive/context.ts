// What the work on the archive or on backups has at hand. A shift lasts while this node leads and the settings stay the same.

import { setTimeout as delay } from 'node:timers/promises';
import type { Logger } from '../../base/ports.ts';
import type { Rescue } from '../../engine/backup/index.ts';
import {
  CLUSTER_ACTOR,
  type DirectiveAnswer,
  type DirectiveInput,
  type DirectiveName,
} from '../../engine/machine/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type { Config } from '../../server/config/index.ts';
import type { Egress } from '../../server/egress/index.ts';
import { type SafekeepingRecord, type SafekeepingUse, safekeepingOf } from './commands.ts';
import { type Destination, folderOfCluster, type StoredFile } from './destination.ts';
import { Folder } from './folder.ts';
import { Bucket } from './s3.ts';

/** Work that has run for this long lets the transactions go on. */
const TURN_MS = 4;
const REST_MS = 2;

export interface ShiftParts {
  readonly use: SafekeepingUse;
  readonly term: number;
  readonly config: Config;
  readonly signal: AbortSignal;
  readonly replica: LocalReplica;
  readonly rescue: Rescue;
  readonly egress: Egress;
  readonly logger: Logger;
}

export class Shift {
  readonly parts: ShiftParts;
  #destination: Destination | undefined;
  #turnStartMs = performance.now();

  constructor(parts: ShiftParts) {
    this.parts = parts;
  }

  /** @throws DestinationError if this node lacks the settings for it. */
  get destination(): Destination {
    this.#destination ??= destinationOf(this.parts);
    return this.#destination;
  }

  get recorded(): SafekeepingRecord {
    return safekeepingOf(this.parts.replica.directives.state, this.parts.use);
  }

  async give<N extends DirectiveName>(
    name: N,
    input: DirectiveInput<N>,
  ): Promise<DirectiveAnswer<N>> {
    this.parts.signal.throwIfAborted();
    const given = await this.parts.replica.directives.give(name, input, { actor: CLUSTER_ACTOR });
    if (given.kind === 'failed') throw new Error(given.message);
    return given.answer;
  }

  async record(change: Partial<SafekeepingRecord>): Promise<void> {
    const { term, use } = this.parts;
    await this.give('recordSafekeeping', { term, use, change });
  }

  /** The name is committed first, so that the next leader knows what to tidy. */
  async write(name: string, content: AsyncIterable<Uint8Array>): Promise<StoredFile> {
    const { destination, recorded } = this;
    if (recorded.begun !== null) await destination.tidy(recorded.begun);
    await this.record({ begun: name });
    return { name, bytes: await destination.put(name, content) };
  }

  async succeeded({ name, bytes }: StoredFile, timeMs: number): Promise<void> {
    const { replica, logger, use } = this.parts;
    const file = this.destination.place + name;
    const last = { file, timeMs, bytes, nodeId: replica.identity.nodeId };
    await this.record({ last, begun: null });
    logger.info({ file, bytes }, `a file of the ${use} is written`);
  }

  /** To be awaited between short pieces of work. It throws when the shift is over. */
  async breathe(): Promise<void> {
    if (performance.now() - this.#turnStartMs >= TURN_MS) {
      await delay(REST_MS);
      this.#turnStartMs = performance.now();
    }
    this.parts.signal.throwIfAborted();
  }
}

function destinationOf({ use, config, replica, egress, signal }: ShiftParts): Destination {
  const root = config[use].destination;
  const cluster = folderOfCluster(replica.identity);
  return root.startsWith('s3://')
    ? new Bucket(`${root.replace(/\/$/, '')}/${cluster}/${use}/`, config.s3, egress, signal)
    : new Folder(root, `${cluster}/${use}`, signal);
}
