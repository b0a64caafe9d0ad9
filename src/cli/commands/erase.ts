// assent txn erase: deletes finished transactions before their retention ends.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { usageFailure } from '../failure.ts';
import { readTextFile } from '../input-files.ts';
import { CHANGE_OPTIONS, flag, list, many, optional, text } from '../parameters.ts';
import type { Session } from '../session.ts';
import { durationText, pluralize } from '../text.ts';
import type { Lines, View } from '../view.ts';

const ENDPOINT = 'POST /v1/erasures';
const GIDS_MAX = 1_000;
const LISTED_MAX = 30;

type Erasure = ResponseOf<typeof ENDPOINT>;

interface Options {
  readonly force: boolean;
  readonly reason: string | undefined;
}

export const ERASE_COMMAND = command({
  name: 'txn erase',
  summary: 'Erase finished transactions, with their children and earlier runs.',
  details:
    'Payloads, results, headers and labels are deleted for good. The gids and the outcomes stay, so nothing can run again. Backups and archives are not changed.',
  example: '--label customer=c-17 --reason "request 4711"',
  args: { gids: { ...many(text('gid', 'Transaction ids.')), isOptional: true } },
  options: {
    gidsFile: optional(text('file', 'A file with one gid on each line. Blank lines are skipped.')),
    label: optional(
      list(text('key=value', 'Instead of gids: all transactions with all these labels.')),
    ),
    force: flag('Also erase failed transactions of which steps are done or in doubt.'),
    ...CHANGE_OPTIONS,
  },
  prints: [ENDPOINT],
  async run({ gidsFile, label, force, reason, dryRun, yes, ...input }, session) {
    const listed = gidsFile === undefined ? [] : gidsInFile(gidsFile);
    if (gidsFile !== undefined && listed.length === 0) throw usageFailure(`${gidsFile} has no gid`);
    const gids = gidsIn([...input.gids, ...listed]);
    if ((gids.length === 0) === (label === undefined))
      throw usageFailure('give either gids or --label');
    const options = { force, reason };
    const previewOf = (selection: { gids: string[] } | { label: string }) =>
      session.cluster.call(ENDPOINT, { ...selection, ...options, dryRun: true });
    const exact = await previewOf(label === undefined ? { gids } : { label: label.join() });
    // A gid can begin or end with a blank, so a line is trimmed only if it matches nothing.
    const padded = exact.notFound.filter((gid) => gid !== gid.trim() && listed.includes(gid));
    const trimmed = gidsIn(gids.map((gid) => (padded.includes(gid) ? gid.trim() : gid)));
    const preview = padded.length === 0 ? exact : await previewOf({ gids: trimmed });
    if (dryRun || preview.count === 0) return preview;
    if (!yes) await session.confirm(preview, show);
    return erasePreviewed(preview, options, session);
  },
  show: (erasure, view, { label }) => [
    label !== undefined &&
      erasure.families.length === 0 &&
      `No stored transaction matches ${JSON.stringify(label.join())}.`,
    show(erasure, view),
  ],
  exit({ families, count, notFound, complete }) {
    if (families.some(({ obstacle }) => obstacle !== null))
      return count > 0 ? 'partly' : 'notPossible';
    if (notFound.length > 0) return count > 0 ? 'partly' : 'notFound';
    return complete ? 'ok' : 'partly';
  },
});

/** A gid can have blanks and commas, but no line end or byte order mark. */
function gidsIn(texts: readonly string[]): string[] {
  const gids = new Set(
    texts.flatMap((lines) => lines.split(/[\r\n\ufeff]/)).filter((gid) => gid !== ''),
  );
  if (gids.size > GIDS_MAX)
    throw usageFailure(`give at most ${GIDS_MAX} gids at a time, got ${gids.size}`);
  return [...gids];
}

/** A gid cannot contain a tab, so a line with a tab is padded, and is trimmed. */
function gidsInFile(path: string): string[] {
  return gidsIn([readTextFile(path)])
    .filter((line) => line.trim() !== '')
    .map((line) => (line.includes('\t') ? line.trim() : line));
}

function notFoundText(gid: string): string {
  return /[\s,;"']/.test(gid)
    ? `${JSON.stringify(gid)} was not found. Blanks, commas and quotes count as part of a gid, so give each gid alone, as an argument or a line.`
    : `${gid} was not found. It was never used, or has expired.`;
}

/** Erases only the families that the preview has listed, however many requests they take. */
async function erasePreviewed(
  preview: Erasure,
  options: Options,
  { cluster }: Session,
): Promise<Erasure> {
  // Send the gids that the user selected, not the families' roots. They are erased last, so a
  // repeat after an interruption still finds the rest of each family.
  const gids = preview.families.flatMap((one) => (one.obstacle === null ? one.selected : []));
  const families = new Map(preview.families.map((one) => [one.gid, { ...one, count: 0 }]));
  let result = { ...preview, count: 0 };
  for (let isDone = false; !isDone; ) {
    const part = await cluster.call(ENDPOINT, { gids, ...options });
    for (const one of part.families)
      families.set(one.gid, { ...one, count: one.count + (families.get(one.gid)?.count ?? 0) });
    result = { ...result, count: result.count + part.count, index: part.index ?? result.index };
    isDone = part.complete;
  }
  return { ...result, families: [...families.values()] };
}

function show(erasure: Erasure, view: View): Lines {
  const { families, count, alreadyErased, notFound, complete, vacuumMs, index } = erasure;
  const erased = families.filter(({ obstacle }) => obstacle === null);
  const what = pluralize(count, 'transaction');
  return [
    view.table(erased.slice(0, LISTED_MAX), {
      gid: ({ gid }) => gid,
      name: ({ name, type }) => name ?? type,
      status: ({ status }) => status,
      transactions: (family) => family.count,
    }),
    erased.length > LISTED_MAX && `and ${erased.length - LISTED_MAX} more`,
    ...families.flatMap(({ gid, obstacle }) =>
      obstacle === null ? [] : [view.wrapped(`${gid} is not erased: ${obstacle.message}.`)],
    ),
    ...alreadyErased.map((gid) => `${gid} was erased before.`),
    ...notFound.map(notFoundText),
    count === 0 && 'There is nothing to erase.',
    count > 0 && index === null && `This erases ${complete ? '' : 'at least '}${what} for good.`,
    index !== null &&
      `Erased ${what}. The data leaves the nodes' files within ${durationText(vacuumMs)}.`,
    !complete && index !== null && 'More may be left. Run the command again.',
  ];
}
