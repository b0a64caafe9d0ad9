// The JSON view of a transaction on dtm's routes, for callers who may not read payloads. The
// visible fields are an allowlist, so a new field is hidden by default.

import { type Actor, hasPermission } from '../../../engine/commands/index.ts';
import { redactedUrl } from '../../../engine/transaction/index.ts';
import { jsonText } from '../../http/json-text.ts';
import { LongValue, type View } from '../../http/long-json.ts';

const OPTIONS = [
  'wait_result',
  'timeout_to_fail',
  'request_timeout',
  'retry_interval',
  'concurrent',
  'retry_limit',
  'retry_count',
];
const VISIBLE_KEYS: ReadonlySet<string> = new Set([
  ...OPTIONS,
  ...['id', 'gid', 'trans_type', 'status', 'protocol', 'branch_id', 'op', 'attempt_count'],
  ...['create_time', 'update_time', 'finish_time', 'rollback_time'],
  ...['next_cron_interval', 'next_cron_time', 'next_attempt_time'],
  ...['name', 'labels', 'inputs', 'compensate_inputs', 'response_status', 'outcome', 'effects'],
  ...['start_gid', 'start_refused'],
]);
const URL_KEYS: ReadonlySet<string> = new Set(['url', 'query_prepared', 'action', 'compensate']);

/**
 * Anonymous clients see payloads, as in dtm. They get here only if the routes need no
 * authentication.
 */
export function seesPayloads(actor: Actor): boolean {
  return actor.method === 'anonymous' || hasPermission(actor, 'payload:read');
}

/**
 * The result's `hidden` lists the omitted fields. `steps` is passed in, because `view` has them
 * only as serialized text.
 */
export function maskedView(view: View, steps: readonly View[] = []): View {
  const masked: View = {};
  const hidden: string[] = [];
  for (const [key, value] of Object.entries(view)) {
    if (VISIBLE_KEYS.has(key)) masked[key] = value;
    else if (URL_KEYS.has(key) && typeof value === 'string') masked[key] = redactedUrl(value);
    else if (key === 'steps') masked[key] = LongValue.list(steps.map((step) => maskedView(step)));
    else if (key === 'options')
      masked[key] = jsonText(Object.fromEntries(OPTIONS.map((name) => [name, view[name]])));
    else hidden.push(key);
  }
  if (hidden.length > 0) masked['hidden'] = hidden;
  return masked;
}
