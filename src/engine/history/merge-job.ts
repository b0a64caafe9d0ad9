// A merge of history files (docs/reference/glossary.md) as plain data, so that another thread can run it.

import type { HistoryConfig } from './config.ts';
import type { FileEntry } from './file-index.ts';
import { FileWriter } from './file-writer.ts';
import { HistoryFile, type HistoryFiles, historyPath } from './history-file.ts';
import { mergeInto, transactionCountOf } from './merge.ts';
import type { ErasedRecords } from './vacuum-filter.ts';

export interface MergeJob {
  readonly directory: string;
  readonly inputs: readonly FileEntry[];
  /** The number of an empty file. The job creates none, so an abandoned job leaves none behind. */
  readonly outputNumber: number;
  /** See `Merge`. */
  readonly watermarkMs: number;
  readonly erased?: ErasedRecords | undefined;
  readonly config: HistoryConfig;
}

/** Runs one job at a time, off the main thread. Nothing depends on its success. */
export interface Merger {
  readonly isAvailable: boolean;
  /** Resolves within a bounded time: to the durable output, or to undefined after any failure. */
  merge(job: MergeJob): Promise<FileEntry | undefined>;
  /** Resolves the running job to undefined, and releases all resources until the next. */
  cancel(): void;
}

/** Resolves when the output's content is durable. @throws what reading and writing throw */
export async function runMergeJob(files: HistoryFiles, job: MergeJob): Promise<FileEntry> {
  const { directory, outputNumber, watermarkMs, erased, config } = job;
  const handle = await files.open(historyPath(directory, outputNumber), 'write');
  const inputs: HistoryFile[] = [];
  try {
    for (const entry of job.inputs) inputs.push(await HistoryFile.open(files, directory, entry));
    const writer = new FileWriter(handle, outputNumber, transactionCountOf(inputs), config);
    await mergeInto(
      writer,
      { inputs, watermarkMs, erased, pause: () => Promise.resolve() },
      config,
    );
    return (await writer.finish()).entry;
  } finally {
    await Promise.all([handle.close(), ...inputs.map((file) => file.release())]);
  }
}
