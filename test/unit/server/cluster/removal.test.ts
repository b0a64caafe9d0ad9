// A removed node's data moves aside, with a crash after any file.

import * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { birthIdOf } from '../../../../src/server/cluster/joining.ts';
import {
  deleteRemovedFolders,
  isMarkedRemoved,
  moveToRemovedFolder,
} from '../../../../src/server/cluster/removal.ts';

const BIRTH = 'b'.repeat(32);
const FORMER = { clusterId: 'c', nodeId: 4, birthId: 'old', voters: [] };
const DATA = ['identity', 'slots', 'state-1', 'state-2'];

it.each(DATA)('never runs as the old member after a crash at the move of %s', async (crashAt) => {
  const directory = await fs.mkdtemp(join(tmpdir(), 'assent-removal-'));
  onTestFinished(() => fs.rm(directory, { recursive: true }));
  for (const name of [...DATA, 'removed-node-2', 'mine'])
    await fs.writeFile(join(directory, name), name);
  await fs.writeFile(join(directory, 'birth'), BIRTH);
  // A file cannot replace a directory, so the moves end there.
  const obstacle = join(directory, 'removed-node-4', crashAt);
  await fs.mkdir(obstacle, { recursive: true });
  await expect(moveToRemovedFolder(directory, FORMER)).rejects.toThrow('EISDIR');
  await fs.rmdir(obstacle);
  expect(await fs.readdir(directory)).toContain('identity');
  expect(await isMarkedRemoved(directory)).toBe(true);

  await moveToRemovedFolder(directory, FORMER);
  expect(await fs.readdir(directory)).toEqual(['birth', 'mine', 'removed', 'removed-node-4']);
  expect(await fs.readdir(join(directory, 'removed-node-4'))).toEqual(DATA);
  await fs.rm(join(directory, 'mine'));
  // After a crash here, it waits as the node that the cluster has added.
  expect(await birthIdOf(directory)).toBe(BIRTH);
  await deleteRemovedFolders(directory);
  expect(await fs.readdir(directory)).toEqual(['birth', 'removed']);
});
