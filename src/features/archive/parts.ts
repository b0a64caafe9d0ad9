// Deletes the parts of incremental backups that no backup needs. After an erasure, the part that
// had the transaction is replaced, and must not outlive the backups that name it.
//
// Later leaders cannot decrypt a backup. So an encrypted one has its watermark in its name, and a
// manifest beside it, which lists its parts.
//
// Invariant: a part is deleted only if it had expired by the oldest backup's watermark, or if the
// parts of every backup are known, and it is not among them.

import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { expiryOfPart } from '../../engine/backup/index.ts';
import type { ExportContext } from './context.ts';
import type { StoredFile } from './destination.ts';
import { incrementOf, isReadForbidden } from './read-back.ts';

const MANIFEST_SUFFIX = '.manifest';
const MANIFEST_BYTES_MAX = 2 * 1_024 * 1_024;
const NAMED_WATERMARK = /Z\.(\d{1,15})\.backup/;

export function isEncrypted({ name }: StoredFile): boolean {
  return name.endsWith('.age');
}

/** Call this before the backup is written. */
export async function writeManifest(
  context: ExportContext,
  backup: string,
  parts: readonly string[],
): Promise<void> {
  await context.write(backup + MANIFEST_SUFFIX, Readable.from([Buffer.from(manifestText(parts))]));
}

/** The first line is a checksum. */
function manifestText(parts: readonly string[]): string {
  return [hash('sha256', parts.join()), ...parts].join('\n');
}

/** `backups` are those that remain, the oldest first. */
export async function deleteUnusedParts(
  context: ExportContext,
  files: readonly StoredFile[],
  backups: readonly StoredFile[],
): Promise<void> {
  const manifests = new Set(backups.map(({ name }) => name + MANIFEST_SUFFIX));
  const orphans = files
    .map(({ name }) => name)
    .filter((name) => name.endsWith(`.age${MANIFEST_SUFFIX}`) && !manifests.has(name));
  for (const name of [...(await unusedParts(context, files, backups)), ...orphans]) {
    // This commit fails if another node leads by now. That leader may have written parts whose
    // backup does not exist yet, and those must not be deleted.
    await context.record({});
    await context.destination.remove(name);
  }
}

async function unusedParts(
  context: ExportContext,
  files: readonly StoredFile[],
  backups: readonly StoredFile[],
): Promise<readonly string[]> {
  const unnamed = new Set(
    files.map(({ name }) => name).filter((name) => expiryOfPart(name) !== undefined),
  );
  for (const backup of backups.toReversed()) {
    if (unnamed.size === 0) break;
    const parts = await partsOf(context, backup, files);
    if (parts === undefined) {
      const watermarkMs = await watermarkOf(context, backups[0] ?? backup);
      return [...unnamed].filter((name) => (expiryOfPart(name) ?? Infinity) <= watermarkMs);
    }
    for (const name of parts) unnamed.delete(name);
  }
  return [...unnamed];
}

async function watermarkOf(context: ExportContext, backup: StoredFile): Promise<number> {
  if (isEncrypted(backup)) return Number(NAMED_WATERMARK.exec(backup.name)?.[1] ?? 0);
  return (await incrementOf(context, backup))?.watermarkMs ?? 0;
}

/** Undefined if they cannot be read. */
async function partsOf(
  context: ExportContext,
  backup: StoredFile,
  files: readonly StoredFile[],
): Promise<readonly string[] | undefined> {
  if (!isEncrypted(backup)) return (await incrementOf(context, backup))?.parts;
  if (!NAMED_WATERMARK.test(backup.name)) return [];
  const manifest = files.find(({ name }) => name === backup.name + MANIFEST_SUFFIX);
  if (manifest === undefined || manifest.bytes === 0 || manifest.bytes > MANIFEST_BYTES_MAX)
    return undefined;
  try {
    const text = Buffer.from(
      await context.destination.read(manifest.name, 0, manifest.bytes),
    ).toString();
    const parts = text.split('\n').slice(1);
    return text === manifestText(parts) ? parts : undefined;
  } catch (error) {
    if (isReadForbidden(error)) return undefined;
    throw error;
  }
}
