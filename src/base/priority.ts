/**
 * `admission` starts new work, and is the first to be refused under load. `progress` finishes or
 * repairs running work, so that an overload can be worked off.
 */
export type Priority = 'admission' | 'progress';
