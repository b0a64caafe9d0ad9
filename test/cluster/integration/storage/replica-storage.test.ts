// Log and state of a replica on real files: what opening does about a state that is stale or damaged.

import {
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { damagedFilesView } from '../../../../src/engine/backup/damaged-view.ts';
import type { DataDeps } from '../../../../src/engine/backup/types.ts';
import { inspectLog, NodeFiles } from '../../../../src/engine/log/index.ts';
import { REBUILD_MARKER, setMarker } from '../../../../src/engine/replica/markers.ts';
import type { Entry } from '../../../../src/raft/index.ts';
import { masked } from '../../../support/wording.ts';
import {
  COUNT,
  compacted,
  directory,
  expectEveryKey,
  freshDirectoryForEach,
  loseEndOfState,
  openIt,
  replay,
  snapshotOfFiles,
  work,
} from '../lib/replica-directory.ts';

freshDirectoryForEach();

describe('a state that lost its end', () => {
  it('is rebuilt from a log that holds every entry', async () => {
    const first = await openIt();
    await work(first, 1, COUNT);
    await first.close();
    loseEndOfState();
    const again = await openIt();
    expect(again.logged).toContainEqual(expect.objectContaining({ from: 'log' }));
    expect(again.opened.recovering).toBeUndefined();
    expect(again.store.appliedIndex).toBe(0);
    await replay(again, COUNT);
    await expectEveryKey(again, COUNT);
    expect(readdirSync(directory).filter((name) => name.includes('damaged'))).toEqual([]);
  });

  it('with a compacted log starts it over: recovering, votes kept, every file kept', async () => {
    await compacted();
    loseEndOfState();
    const before = snapshotOfFiles();
    const again = await openIt();
    expect(again.opened.recovering).toEqual({
      reason: 'damaged',
      file: 'state',
      offset: 0,
      lostFromIndex: 1,
    });
    const { base, lastIndex, hardState } = again.opened.recovered;
    expect([base.index, lastIndex, hardState]).toEqual([0, 0, { term: 1, vote: 2 }]);
    expect([...base.configuration.voters]).toHaveLength(3);
    expect(again.store.appliedIndex).toBe(0);
    expect(readdirSync(directory)).toContain('state-0.damaged');
    for (const name of before.keys()) {
      const isBlank = before.get(name)?.every((byte) => byte === 0) === true;
      if (!isBlank) expect(existsSync(join(directory, `${name}.damaged`)), name).toBe(true);
    }
  });

  it('of the only voter stays in place, because a learner cannot refill the log', async () => {
    await compacted();
    const first = await openIt();
    const { configuration } = first.opened.recovered.base;
    const growing: Entry = {
      kind: 'configuration',
      index: COUNT + 1,
      term: 1,
      timeMs: 2_000,
      configuration: { ...configuration, voters: [1], learners: [2, 3] },
    };
    await new Promise<void>((resolve) => {
      const batch = { hardState: undefined, truncateFrom: undefined, entries: [growing] };
      first.log.append({ ...batch, recovered: false }, resolve);
    });
    await first.close();
    rmSync(join(directory, 'state-0', 'CURRENT'));
    await expect(openIt()).rejects.toMatchObject({ code: 'DATA_REFUSED' });
    expect(readdirSync(directory).filter((name) => name.endsWith('.damaged'))).toEqual([]);
  });

  it('keeps what was set aside until the node is healed, and not longer', async () => {
    await compacted();
    loseEndOfState();
    await (await openIt()).close();
    const healing = await openIt();
    expect(healing.opened.recovering).toBeDefined();
    expect(readdirSync(directory)).toContain('state-0.damaged');
    await work(healing, 1, 10);
    await new Promise<void>((resolve) => {
      const batch = { hardState: undefined, truncateFrom: undefined, entries: [] };
      healing.log.append({ ...batch, recovered: true }, resolve);
    });
    await healing.close();
    const healed = await openIt();
    expect(healed.opened.recovering).toBeUndefined();
    await expectEveryKey(healed, 10);
    const names = readdirSync(directory).filter((name) => name.endsWith('.damaged'));
    expect(names.filter((name) => name.startsWith('state'))).toEqual([]);
    expect(names.length).toBeLessThanOrEqual(4);
  });

  it.each([
    { isHealed: true, kept: 'second' },
    { isHealed: false, kept: 'first' },
  ])('after a second damage keeps the $kept state (healed: $isHealed)', async (scene) => {
    const label = (text: string) => writeFileSync(join(directory, 'state-0', 'label'), text);
    await compacted();
    label('first');
    loseEndOfState();
    const healing = await openIt();
    await work(healing, 1, COUNT);
    await new Promise<void>((resolve) => {
      const batch = { hardState: undefined, truncateFrom: undefined, entries: [] };
      healing.log.append({ ...batch, recovered: scene.isHealed }, resolve);
    });
    await healing.log.compact(COUNT);
    await healing.close();
    label('second');
    await setMarker(new NodeFiles(), directory, REBUILD_MARKER);
    expect((await openIt()).opened.recovered.lastIndex).toBe(0);
    expect(readFileSync(join(directory, 'state-0.damaged', 'label'), 'utf8')).toBe(scene.kept);
  });

  it('after a second damage leaves a log that is reported as damaged only if it is', async () => {
    await compacted();
    loseEndOfState();
    const healing = await openIt();
    await work(healing, 1, COUNT);
    await new Promise<void>((resolve) => {
      const batch = { hardState: undefined, truncateFrom: undefined, entries: [] };
      healing.log.append({ ...batch, recovered: true }, resolve);
    });
    await work(healing, COUNT + 1, 2 * COUNT);
    await healing.log.compact(2 * COUNT - 20);
    await healing.close();
    await setMarker(new NodeFiles(), directory, REBUILD_MARKER);
    await (await openIt()).close();
    const inspect = async () => {
      const damaged = await damagedFilesView(
        { files: new NodeFiles() } as unknown as DataDeps,
        directory,
      );
      const log = await inspectLog(damaged!.deps.files, directory, damaged!.generation);
      await log.close();
      return log;
    };
    const whole = await inspect();
    expect([whole.problems, whole.state?.end.index]).toEqual([[], 2 * COUNT]);
    const newest = readdirSync(directory).findLast((name) => name.endsWith('.log.damaged'))!;
    truncateSync(join(directory, newest), 0);
    const { problems } = await inspect();
    expect(problems.map((one) => masked(one).replace(/\d+/g, 'N'))).toMatchInlineSnapshot(`
      [
        "The log is damaged in segment-N.log at offset N.",
      ]
    `);
  });
});
