// The open alerts that could not be delivered to `alerts.webHook`. This is only a warning, because
// an alert about it could not be delivered either.

import { countText, type ProblemSource, reportOf } from './source.ts';

export const ALERT_PROBLEMS: ProblemSource = {
  area: 'alerts',
  check({ alerts }) {
    const all = alerts?.list();
    const failed = all?.filter(
      ({ endedMs, delivery }) => endedMs === null && delivery === 'failed',
    );
    if (failed === undefined || failed.length === 0) return undefined;
    const message = `${countText(failed.length, 'open alert')} could not be delivered to alerts.webHook.`;
    return reportOf([{ kind: 'alert_undelivered', severity: 'warning', message }], '');
  },
};
