// Opening the log, appending, reading and closing.

import { describe, expect, it } from 'vitest';
import { formatDirectory, LogError } from '../../../../src/engine/log/index.ts';
import {
  append,
  batch,
  DIRECTORY,
  entries,
  entry,
  formatted,
  hard,
  IDENTITY,
  open,
  readAll,
  settle,
  summary,
} from './fixture.ts';
import { CONFIGURATION, reopened } from './log-fixtures.ts';

async function codeOf(action: Promise<unknown>): Promise<string | undefined> {
  try {
    await action;
  } catch (error) {
    return error instanceof LogError ? error.code : String(error);
  }
  return undefined;
}

describe('a formatted directory', () => {
  it('opens empty, with the voters it was formatted with', async () => {
    const { opened, identity, marks } = await open(await formatted());
    expect(identity).toEqual(IDENTITY);
    expect(opened.recovered.base.configuration).toEqual(CONFIGURATION);
    expect(opened.recovered).toMatchObject({ nodeId: 1, lastIndex: 0, recovering: false });
    expect(opened.recovered.hardState).toEqual({ term: 0, vote: undefined });
    expect(marks).toEqual({ flushMark: undefined, installed: undefined, generation: 0 });
  });

  it('is never formatted again', async () => {
    const files = await formatted();
    const again = formatDirectory(files, DIRECTORY, IDENTITY, { segmentBytes: 8192 });
    expect(await codeOf(again)).toBe('ALREADY_FORMATTED');
  });

  it('is formatted wholly or not at all, whichever operation fails', async () => {
    for (let nth = 1; ; nth += 1) {
      const files = await formatted();
      for (const path of files.paths()) files.lose(path);
      const before = files.operations;
      files.failWhen((operation) => operation.number === before + nth, 'EIO');
      const failed = await codeOf(
        formatDirectory(files, DIRECTORY, IDENTITY, { segmentBytes: 8192 }),
      );
      if (failed === undefined) break;
      files.crash();
      if ((await codeOf(open(files))) === 'NOT_FORMATTED') {
        await formatDirectory(files, DIRECTORY, IDENTITY, { segmentBytes: 8192 });
      }
      expect((await open(files)).opened.recovered.lastIndex).toBe(0);
    }
  });

  it('is not made by opening: an empty directory is refused', async () => {
    const files = await formatted();
    for (const path of files.paths()) files.lose(path);
    expect(await codeOf(open(files))).toBe('NOT_FORMATTED');
  });

  it('without its votes or its identity is refused', async () => {
    for (const name of ['slots', 'identity']) {
      const files = await formatted();
      files.lose(`${DIRECTORY}/${name}`);
      expect(await codeOf(open(files))).toBe('IDENTITY_LOST');
    }
  });

  it('with a segment of another node is refused', async () => {
    const files = await formatted();
    const other = await formatted();
    const stranger = { ...IDENTITY, birthId: 'birth-of-a-wiped-node' };
    for (const path of other.paths()) other.lose(path);
    await formatDirectory(other, DIRECTORY, stranger, { segmentBytes: 8192 });
    const path = `${DIRECTORY}/segment-000000000001.log`;
    files.corrupt(path, (bytes) => bytes.set(other.content(path)));
    expect(await codeOf(open(files))).toBe('IDENTITY_MISMATCH');
  });

  it('OP3: counts its openings durably', async () => {
    const files = await formatted();
    expect((await open(files)).opened.bootId).toBe(1);
    expect((await reopened(files)).opened.bootId).toBe(2);
    expect((await reopened(files)).opened.recovered.bootId).toBe(3);
  });
});

describe('an append', () => {
  it('is there after a power cut once it is done', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await append(log, { hardState: hard(1, 2), entries: entries(1, 3) });
    await append(log, { entries: entries(4, 4) });
    const { opened, log: again } = await reopened(files);
    expect(opened.recovered).toMatchObject({
      lastIndex: 4,
      lastTimeMs: 1_004,
      hardState: hard(1, 2),
      termRuns: [{ first: 1, term: 1 }],
      recovering: false,
    });
    expect(summary(opened.recovered.tail)).toEqual(summary(entries(1, 4)));
    expect(summary(await readAll(again))).toEqual(summary(entries(1, 4)));
  });

  it('is one write and one flush', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await settle();
    const kinds: string[] = [];
    files.onOperation = ({ kind }) => kinds.push(kind);
    await append(log, { entries: entries(1, 20) });
    expect(kinds).toEqual(['write', 'datasync']);
  });

  it('LG1: is not done before its flush, nor inside the call', async () => {
    const files = await formatted();
    const { log } = await open(files);
    const order: string[] = [];
    files.onOperation = ({ kind }) => order.push(kind);
    await new Promise<void>((resolve) => {
      log.append(batch({ entries: entries(1, 1) }), () => {
        order.push('done');
        resolve();
      });
      order.push('returned');
    });
    expect(order[0]).toBe('returned');
    expect(order.indexOf('done')).toBeGreaterThan(order.indexOf('datasync'));
  });

  it('LG1: puts term and vote into the slots before it is done', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await append(log, { hardState: hard(3, 2) });
    // Even a log whose stream is gone remembers what it voted.
    const path = `${DIRECTORY}/segment-000000000001.log`;
    files.corrupt(path, (bytes) => bytes.fill(0xee, 512, 8192));
    const { opened } = await reopened(files);
    expect(opened.recovered.hardState).toEqual(hard(3, 2));
    expect(opened.recovering).toBeDefined();
  });

  it('larger than a segment gets a segment of its own size', async () => {
    const files = await formatted();
    const { log } = await open(files);
    const big = entry(2, 1, 'x'.repeat(50_000));
    await append(log, { entries: [entry(1), big] });
    await append(log, { entries: [entry(3)] });
    const { log: again } = await reopened(files);
    expect(summary(await readAll(again))).toEqual(summary([entry(1), big, entry(3)]));
  });

  it('spills over many segments, and payloads of zeroes are no torn sectors', async () => {
    const files = await formatted();
    const { log } = await open(files);
    const zeroes = '\0'.repeat(3_000);
    for (let index = 1; index <= 40; index += 1) {
      await append(log, { entries: [entry(index, 1, zeroes)] });
    }
    expect(log.stats().segments).toBeGreaterThan(10);
    const { log: again, opened } = await reopened(files);
    expect(opened.recovering).toBeUndefined();
    expect(summary(await readAll(again))).toEqual(summary(entries(1, 40, 1, zeroes)));
  });

  it('truncates by a record, and nothing is overwritten', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await append(log, { hardState: hard(1), entries: entries(1, 5) });
    const path = `${DIRECTORY}/segment-000000000001.log`;
    const before = files.content(path).slice();
    await append(log, { hardState: hard(2), truncateFrom: 3, entries: entries(3, 4, 2) });
    const after = files.content(path);
    const written = before.findLastIndex((byte) => byte !== 0) + 1;
    expect(after.slice(0, written)).toEqual(before.slice(0, written));
    const { opened, log: again } = await reopened(files);
    expect(summary(await readAll(again))).toEqual(summary([...entries(1, 2), ...entries(3, 4, 2)]));
    expect(opened.recovered.termRuns).toEqual([
      { first: 1, term: 1 },
      { first: 3, term: 2 },
    ]);
    expect(summary(opened.recovered.tail)).toEqual(summary(await readAll(again)));
  });

  it('of a configuration is undone with its truncation', async () => {
    const files = await formatted();
    const { log } = await open(files);
    const changed = { ...CONFIGURATION, learners: [4] };
    const position = { index: 2, term: 1, timeMs: 1_002 };
    await append(log, {
      entries: [entry(1), { ...position, kind: 'configuration', configuration: changed }, entry(3)],
    });
    const first = await reopened(files);
    expect(first.opened.recovered.configurations).toEqual([{ index: 2, configuration: changed }]);
    await append(first.log, { truncateFrom: 2 });
    const second = await reopened(files);
    expect(second.opened.recovered).toMatchObject({
      configurations: [],
      lastIndex: 1,
      lastTimeMs: 1_001,
    });
  });

  it('that does not follow ends the process and is never done', async () => {
    const cases = [
      { entries: entries(3, 3) },
      { truncateFrom: 9 },
      { hardState: hard(1, 3) },
      { hardState: hard(0) },
      { entries: [entry(2, 0)] },
    ];
    for (const wrong of cases) {
      const { log, fatal } = await open(await formatted());
      await append(log, { hardState: hard(1, 2), entries: entries(1, 1) });
      let done = false;
      log.append(batch(wrong), () => {
        done = true;
      });
      await settle();
      expect({ done, fatal: fatal.length }).toEqual({ done: false, fatal: 1 });
    }
  });
});

describe('reading', () => {
  it('gives at least one entry and otherwise keeps to the bound', async () => {
    const { log } = await open(await formatted());
    await append(log, { entries: entries(1, 30, 1, 'y'.repeat(100)) });
    expect(await log.read(1, 31, 0)).toHaveLength(1);
    expect(await log.read(1, 31, 300)).toHaveLength(3);
    expect(await log.read(28, 31, 100_000)).toHaveLength(3);
    expect(await log.read(31, 40, 100_000)).toHaveLength(0);
  });

  it('of a damaged record ends the process and names the place', async () => {
    const files = await formatted();
    const { log, fatal } = await open(files);
    await append(log, { entries: entries(1, 3, 1, 'z'.repeat(100)) });
    const path = `${DIRECTORY}/segment-000000000001.log`;
    const at = files.content(path).lastIndexOf('z'.charCodeAt(0)) - 200;
    files.flipBit(path, at, 3);
    let answered = false;
    void log.read(1, 4, 10_000).then(() => {
      answered = true;
    });
    await settle();
    expect(answered).toBe(false);
    expect(fatal[0]?.error.message).toMatch(/entry 2 .* segment-000000000001.log at offset \d+/);
  });
});

describe('the tail', () => {
  it('is closed by a synced mark after 50 ms of idleness, once', async () => {
    const files = await formatted();
    const { log, clock } = await open(files);
    await append(log, { entries: entries(1, 1) });
    await settle();
    const kinds: string[] = [];
    files.onOperation = ({ kind }) => kinds.push(kind);
    clock.advance(49);
    await settle();
    expect(kinds).toEqual([]);
    clock.advance(60);
    await settle();
    expect(kinds).toEqual(['write', 'datasync']);
    clock.advance(1_000);
    await settle();
    expect(kinds).toEqual(['write', 'datasync']);
  });
});

describe('closing', () => {
  it('ends what was asked for, marks the tail, and refuses afterwards', async () => {
    const files = await formatted();
    const { log } = await open(files);
    let done = false;
    log.append(batch({ entries: entries(1, 2) }), () => {
      done = true;
    });
    await log.close();
    expect(done).toBe(true);
    expect(await codeOf(log.read(1, 2, 10))).toBe('LOG_CLOSED');
    expect(await codeOf(log.compact(1))).toBe('LOG_CLOSED');
    expect((await reopened(files)).opened.recovered.lastIndex).toBe(2);
  });
});
