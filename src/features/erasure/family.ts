// Lists the family of a transaction: its topmost ancestor, that one's earlier runs, the workflows
// that restarts link it to, which have the same input, and all their descendants.
//
// Invariant
//   EA3. After an erasure that has stopped halfway, the same request finds the rest. So the member
//        that it has selected is erased last, after its ancestors. Every other member is erased
//        before the one through which it is found.

import {
  gidOfRun,
  predecessorGidOf,
  restartedAs,
  type Transaction,
} from '../../engine/transaction/index.ts';

export interface FamilyReads {
  transaction(gid: string): Promise<Transaction | undefined>;
  isErased(gid: string): boolean;
}

/** The oldest runs have expired. A run can also lack its record, if its gid was taken. */
const MISSING_RUNS_MAX = 16;

/**
 * The root first, and `member` last. A parent that has expired ends the walk, and so does a later
 * transaction under its gid.
 */
export async function pathTo(reads: FamilyReads, member: Transaction): Promise<Transaction[]> {
  const { lineage, createTimeMs } = member.state;
  const gid = lineage?.runOf ?? lineage?.parent?.gid ?? predecessorGidOf(member);
  const above = gid === undefined ? undefined : await reads.transaction(gid);
  const isRelated =
    above !== undefined &&
    above.state.createTimeMs <= createTimeMs &&
    (lineage?.runOf !== undefined ||
      depthOf(above) < depthOf(member) ||
      restartedAs(above) === member.state.gid);
  return isRelated ? [...(await pathTo(reads, above)), member] : [member];
}

/** The family of `path`, in the order of EA3. */
export async function* familyOf(
  reads: FamilyReads,
  path: readonly Transaction[],
): AsyncGenerator<Transaction, void> {
  const onPath = new Set(path.map(({ state }) => state.gid));
  const reached = new Set<string>();
  for (const ancestor of path) {
    // Its parent may no longer list it, because that run has expired.
    if (reached.has(ancestor.state.gid)) continue;
    for await (const member of membersOf(reads, ancestor)) {
      if (onPath.has(member.state.gid)) reached.add(member.state.gid);
      else yield member;
    }
  }
  yield* path;
}

/** Yields the root last. */
async function* membersOf(
  reads: FamilyReads,
  root: Transaction,
): AsyncGenerator<Transaction, void> {
  // A child is listed by every run that has inherited its join.
  const seen = new Set<string>();
  for (const gid of await earlierRunsOf(reads, root)) {
    const run = await reads.transaction(gid);
    if (run?.state.lineage?.runOf !== root.state.gid) continue;
    yield* descendantsOf(reads, run, seen);
    yield run;
  }
  yield* descendantsOf(reads, root, seen);
  const next = restartedAs(root);
  const successor = next === undefined ? undefined : await reads.transaction(next);
  if (successor !== undefined && predecessorGidOf(successor) === root.state.gid)
    yield* membersOf(reads, successor);
  yield root;
}

async function* descendantsOf(
  reads: FamilyReads,
  { state }: Transaction,
  seen: Set<string>,
): AsyncGenerator<Transaction, void> {
  const parentGid = state.lineage?.runOf ?? state.gid;
  for (const { details } of state.branches) {
    const gid = details?.child;
    if (gid === undefined || seen.has(gid)) continue;
    seen.add(gid);
    const child = await reads.transaction(gid);
    if (child?.state.lineage?.parent?.gid === parentGid) yield* membersOf(reads, child);
  }
}

/** The oldest first. */
async function earlierRunsOf(reads: FamilyReads, { state }: Transaction): Promise<string[]> {
  const gids: string[] = [];
  if (state.lineage?.runOf !== undefined) return gids;
  let missingCount = 0;
  for (let generation = (state.lineage?.generation ?? 1) - 1; generation >= 1; generation -= 1) {
    const gid = gidOfRun(state.gid, generation);
    if (reads.isErased(gid)) break;
    missingCount = (await reads.transaction(gid)) === undefined ? missingCount + 1 : 0;
    if (missingCount > MISSING_RUNS_MAX) break;
    if (missingCount === 0) gids.push(gid);
  }
  return gids.reverse();
}

function depthOf({ state }: Transaction): number {
  return state.lineage?.parent?.depth ?? 0;
}
