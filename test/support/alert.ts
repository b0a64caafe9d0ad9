// An alert that has just opened, as docs/internals/protocol.md §9 shows it.

import type { Alert } from '../../src/engine/admin/index.ts';

export const ALERT: Alert = {
  id: 'mjl4x2k0-1',
  revision: 1,
  target: 'http://b:80',
  errorKind: 'http_503',
  summary: '2 transactions are stuck on http://b:80 with http_503; the oldest began 60 s ago.',
  count: 2,
  countMax: 2,
  oldestMs: 0,
  gids: ['pay-7', 'pay-8'],
  example: {
    gid: 'pay-7',
    url: 'http://b/in?a=1&b=2',
    status: 'submitted',
    detail: 'no route',
    retryCount: 3,
  },
  openedMs: 60_000,
  updatedMs: 60_000,
  endedMs: null,
  message: { event: 'open', sequence: 1, timeMs: 60_000, count: 2 },
  delivery: 'pending',
};
