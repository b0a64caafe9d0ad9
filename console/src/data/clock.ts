// Cluster time. The browser's clock can be off by hours, so it only measures elapsed time.

import { createStore, useStore } from '../store.ts';

const TICK_MS = 1_000;

const shown = createStore(Date.now());
let offsetMs = 0;

export function now(): number {
  return Date.now() + offsetMs;
}

export function setClock(nowMs: number): void {
  // Tracking the latency of each response would make countdowns jitter.
  if (Math.abs(nowMs - now()) < TICK_MS) return;
  offsetMs = nowMs - Date.now();
  shown.set(nowMs);
}

setInterval(() => shown.set(now()), TICK_MS);

export function useNow(): number {
  return useStore(shown);
}
