import { setTimeout as delay } from 'node:timers/promises';
import type { FileHandle, Files } from '../../engine/log/index.ts';

/** Adds a delay to every flush, to measure on a fast disk how a slower one would do. */
export function withFlushDelay(files: Files, delayMs: number): Files {
  if (delayMs === 0) return files;
  return {
    open: async (path, mode): Promise<FileHandle> => {
      const handle = await files.open(path, mode);
      return {
        path: handle.path,
        writeAt: (offset, bytes) => handle.writeAt(offset, bytes),
        readAt: (offset, length) => handle.readAt(offset, length),
        readAtSync: (offset, length) => handle.readAtSync(offset, length),
        datasync: async () => {
          await handle.datasync();
          await delay(delayMs);
        },
        size: () => handle.size(),
        close: () => handle.close(),
      };
    },
    rename: (from, to) => files.rename(from, to),
    remove: (path) => files.remove(path),
    removeDirectory: (path) => files.removeDirectory(path),
    makeDirectory: (path) => files.makeDirectory(path),
    list: (path) => files.list(path),
    syncDirectory: (path) => files.syncDirectory(path),
    freeBytes: (path) => files.freeBytes(path),
    deflate: files.deflate,
  };
}
