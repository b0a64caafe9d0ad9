/**
 * A request's priority under load. `admission` requests start new work, and are refused first.
 * `progress` requests finish or repair running work, so that an overloaded node can drain.
 */
export type Priority = 'admission' | 'progress';
