// The worker thread that merges history files. It answers each job with the output's entry. Any
// error ends the thread.

import { getPriority, setPriority } from 'node:os';
import { parentPort } from 'node:worker_threads';
import { type MergeJob, runMergeJob } from '../../engine/history/index.ts';
import { NodeFiles } from '../../engine/log/index.ts';

/** Leaves the thread about a tenth of a contended core, so that merges still finish. */
const NICE_INCREMENT = 10;
const NICE_MAX = 19;

try {
  // Only Linux has a nice value for each thread. Elsewhere this would slow down the whole process.
  if (process.platform === 'linux') setPriority(Math.min(NICE_MAX, getPriority() + NICE_INCREMENT));
} catch {
  // A sandbox may forbid it. Merging at normal priority is still better than on the main thread.
}

parentPort?.on('message', (job: MergeJob) => {
  void runMergeJob(new NodeFiles(), job).then((entry) => parentPort?.postMessage(entry));
});
