// The archive and scheduled backups, with a destination that is slow and fails.
//
// While the cluster has an archive, a transaction is deleted only after a complete file has it. A backup is
// deleted only when enough newer ones exist.

import { changeSettings, hasArchive } from '../../../../src/engine/admin/index.ts';
import { Recovery } from '../../../../src/engine/backup/index.ts';
import { type AppliedEntry, CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import type { EngineFeature } from '../../../../src/engine/replica/index.ts';
import {
  type Destination,
  DestinationError,
} from '../../../../src/features/archive/destination.ts';
import { archiveEngine } from '../../../../src/features/archive/engine.ts';
import type { ExportConfig } from '../../../../src/features/archive/status.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import type { Prng } from '../../prng.ts';
import type { ReplicaHost } from '../../replica-host.ts';
import type { Scenario, ScenarioWorld } from '../../scenario.ts';
import { InvariantViolated } from '../../violation.ts';

const KEEP = 2;
const configWith = (destination: string): ExportConfig => ({
  archive: { destination, intervalMs: 300, keptHeaders: '' },
  backup: {
    destination,
    schedule: '3s',
    keep: KEEP,
    incremental: true,
    compression: 'none',
    recipients: '',
  },
  retention: { purgeBatchMax: 3 },
});
const [OFF, ON] = [configWith(''), configWith('/exports')];

export class Exports implements Scenario {
  readonly stats = {
    'export.deleted': 0,
    'export.backups': 0,
    'export.parts': 0,
    'export.failed': 0,
  };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #failProbability: number;
  readonly #files = { archive: new Map<string, Buffer>(), backup: new Map<string, Buffer>() };
  readonly #archived = new Set<string>();
  /** From this entry on, the cluster certainly has the archive. */
  #sinceIndex = Number.POSITIVE_INFINITY;
  #nameCount = 0;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    this.#failProbability = random.pick([0.05, 0.3]);
  }

  featureAt(host: ReplicaHost): EngineFeature {
    let recovery: Recovery | undefined;
    return archiveEngine({
      config: () => {
        const { store } = host.replica ?? {};
        if (store === undefined || !hasArchive(store.apply)) return OFF;
        this.#sinceIndex = Math.min(this.#sinceIndex, store.appliedIndex);
        return ON;
      },
      replica: () => host.replica!,
      backup: () => {
        recovery ??= new Recovery(host.replica!);
        return recovery.backup();
      },
      logger: SILENT,
      loadIo: async () => ({
        destination: (_root, within, signal) =>
          this.#destination(host, within.endsWith('/archive') ? 'archive' : 'backup', signal),
        compress: async (text) => Buffer.from(text),
        randomName: () => String(this.#nameCount++),
      }),
    });
  }

  start(): void {
    this.#switchOn();
  }

  applied({ index, changes }: AppliedEntry): void {
    if (index <= this.#sinceIndex) return;
    for (const { gid, after } of changes) {
      if (after !== undefined) continue;
      if (!this.#archived.has(gid)) this.#fail(`entry ${index} deletes ${gid}, which no file has`);
      this.stats['export.deleted'] += 1;
    }
  }

  missing(): string | undefined {
    this.#switchOn();
    return this.#backups().length === 0 ? 'no scheduled backup was written' : undefined;
  }

  #switchOn(): void {
    const replica = this.#world.faults.leader()?.replica;
    if (replica === undefined || Number.isFinite(this.#sinceIndex)) return;
    const values = { 'archive.destination': ON.archive.destination };
    void replica.admin.propose(changeSettings, { basedOn: 0, values }, { actor: CLUSTER_ACTOR });
  }

  #destination(
    { process }: ReplicaHost,
    use: 'archive' | 'backup',
    signal: AbortSignal,
  ): Destination {
    const files = this.#files[use];
    const { life } = process;
    /** A request dies with its process. */
    const request = async (): Promise<void> => {
      const { faulty } = this.#world.participants;
      const delayMs = this.#random.exponential(faulty ? this.#random.pick([2, 200]) : 2);
      await new Promise<void>((resolve) => {
        if (process.life === life) process.afterTrue(delayMs, resolve);
      });
      signal.throwIfAborted();
      if (!faulty || !this.#random.chance(this.#failProbability)) return;
      this.stats['export.failed'] += 1;
      throw new DestinationError('UNAVAILABLE', 'the destination does not answer');
    };
    return {
      location: `/exports/${use}/`,
      put: async (name, content) => {
        const pieces: Uint8Array[] = [];
        for await (const piece of content) pieces.push(piece);
        await request();
        const file = Buffer.concat(pieces);
        files.set(name, file);
        this.#requireParts();
        if (use === 'backup')
          this.stats[name.endsWith('.part') ? 'export.parts' : 'export.backups'] += 1;
        else
          for (const line of file.toString().split('\n').filter(Boolean))
            this.#archived.add((JSON.parse(line) as { gid: string }).gid);
        // The response can get lost, too.
        await request();
        return file.length;
      },
      list: async () => {
        await request();
        return [...files].map(([name, { length }]) => ({ name, bytes: length }));
      },
      read: async (name, offset, length) => {
        await request();
        return files.get(name)!.subarray(offset, offset + length);
      },
      remove: async (name) => {
        await request();
        const newerCount = this.#backups().filter(([other]) => other > name).length;
        if (use === 'archive' || (name.endsWith('.backup') && newerCount < KEEP))
          this.#fail(`${name} is removed, and only ${newerCount} files are newer`);
        files.delete(name);
        this.#requireParts();
      },
      probe: request,
      cleanUp: request,
    };
  }

  #backups(): readonly (readonly [string, Buffer])[] {
    return [...this.#files.backup].filter(([name]) => name.endsWith('.backup'));
  }

  #requireParts(): void {
    for (const [name, bytes] of this.#backups()) {
      // From the header alone: the state may name a part that was begun and never written.
      const header = bytes.toString('latin1', 14, 14 + bytes.readUInt32BE(10));
      const { parts } = (JSON.parse(header) as { increment: { parts: string[] } }).increment;
      const absent = parts.find((part) => !this.#files.backup.has(part));
      if (absent !== undefined) this.#fail(`${name} lacks ${absent}`);
    }
  }

  #fail(message: string): void {
    this.#world.fail(new InvariantViolated('ARCHIVE', message));
  }
}
