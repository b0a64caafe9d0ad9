// The processor time of a node's main thread. Linux only.

import { readFileSync } from 'node:fs';

const TICK_MS = 10;

export function mainThreadMs(pid: number | undefined): number {
  const fields = readFileSync(`/proc/${pid}/task/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ');
  return (Number(fields?.[11]) + Number(fields?.[12])) * TICK_MS;
}
