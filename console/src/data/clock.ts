// The clock of the cluster. That of the browser can be wrong by hours, so it only measures the time since an answer.

import { createStore, useStore } from '../store.ts';

const TICK_MS = 1_000;

const shown = createStore(Date.now());
let offsetMs = 0;

export function now(): number {
  return Date.now() + offsetMs;
}

export function setClock(nowMs: number): void {
  // Following the delay of each answer would make countdowns stumble.
  if (Math.abs(nowMs - now()) < TICK_MS) return;
  offsetMs = nowMs - Date.now();
  shown.set(nowMs);
}

setInterval(() => shown.set(now()), TICK_MS);

export function useNow(): number {
  return useStore(shown);
}
