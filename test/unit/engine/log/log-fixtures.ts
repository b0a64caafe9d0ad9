// What the tests of the segmented log share.

import type { MemoryFiles } from '../../../support/memory-files.ts';
import { IDENTITY, open } from './fixture.ts';

export const CONFIGURATION = {
  voters: [1, 2, 3],
  outgoing: [],
  learners: [],
  learnersNext: [],
  members: IDENTITY.voters,
};

export async function reopened(files: MemoryFiles): ReturnType<typeof open> {
  files.crash();
  return open(files);
}
