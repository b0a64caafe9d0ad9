// What a case must not do to others.

import type { Observation } from './protocol.ts';

export interface Bounds {
  /** Of honest requests, beside what is the machine's own slowness. */
  readonly waitMsMax: number;
  readonly memoryMiBMax: number;
  /** The longest wait of an honest request while nobody was hostile. */
  readonly quietMs: number;
}

export interface Outcome {
  readonly observation: Observation;
  readonly dead: readonly number[];
  readonly unsettled: readonly string[];
}

/** A saga meets a slow machine in more places than the chain of requests that it is compared with. */
const MACHINE_WEIGHT = 2;
/** An election is no surprise when the machine stood still for about as long as followers wait. */
const MACHINE_MS_FOR_ELECTION = 700;

export function violations(
  { observation, dead, unsettled }: Outcome,
  { waitMsMax, memoryMiBMax, quietMs }: Bounds,
): readonly string[] {
  const { longest, machineMs, nodes, elections, refusals } = observation;
  const found = dead.map((id) => `node ${id} died`);
  const allowedMs = waitMsMax + Math.max(MACHINE_WEIGHT * machineMs, quietMs);
  if (longest.ms > allowedMs) {
    found.push(
      `${longest.what} waited ${Math.round(longest.ms)} ms, allowed were ${Math.round(allowedMs)} ms`,
    );
  }
  for (const { id, peakMiB } of nodes) {
    if (peakMiB !== undefined && peakMiB > memoryMiBMax) {
      found.push(`node ${id} held ${Math.round(peakMiB)} MiB`);
    }
  }
  if (elections > 0 && machineMs < MACHINE_MS_FOR_ELECTION) found.push(`elections: ${elections}`);
  for (const refusal of Object.keys(refusals)) {
    if (refusal.startsWith('wrong answer')) found.push(refusal);
  }
  return [...found, ...unsettled];
}
