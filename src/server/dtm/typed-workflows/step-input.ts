// Converts the steps and compensations that a worker records to the engine's types, and checks
// their URLs and payloads.

import type { CompensationInput, EventInput } from '../../../contract/workflow-events.ts';
import { shadowedInput } from '../../../engine/patterns/index.ts';
import {
  type Compensation,
  isHttpUrl,
  placeholdersIn,
  type WorkflowEvent,
} from '../../../engine/transaction/index.ts';
import { InvalidRequestError } from '../../listener/errors.ts';
import { type InputLimits, storedText } from '../input-limits.ts';
import { wrongType } from '../json-body.ts';
import {
  checkNeedsNoKey,
  checkObjectPayload,
  withKeyInBody,
  workflowActionOf,
  workflowCompensationOf,
  workflowPivotOf,
} from '../provider-input.ts';
import { checkBranchUrl } from '../validation.ts';

type EventOf<Type> = Extract<EventInput, { type: Type }>;
type Step = EventOf<'step' | 'keyed_step' | 'pivot_step'>;
type StepEvent = Extract<WorkflowEvent, { readonly type: 'step' }>;
/** What an event says of the calls that the cluster makes for its step. */
type CallRules = Pick<Step, 'require_receipt' | 'timeout_ms'>;

/** @throws InvalidRequestError */
export function stepOf(event: Step, path: string, limits: InputLimits): StepEvent {
  const { url = '', service, fingerprint = '' } = event;
  if (url !== '') checkHttpUrl(url, `${path}.url`);
  // It is the URL that a step's own code calls. It is only recorded, never called here.
  if (service !== undefined) checkHttpUrl(service, `${path}.service`);
  if (event.type === 'step') return plainStepOf(event, path, limits);
  // The action is validated first, because a client copies its options to the compensation, and an
  // error in them should name the action.
  const isPivot = event.type === 'pivot_step';
  const call = isPivot ? workflowPivotOf(event, path) : workflowActionOf(event, path);
  const body = storedText(event.payload, path, 'payload', limits);
  if (call.encoding === 'form') checkObjectPayload(body, `${path}.payload`);
  if (fingerprint.includes('\n')) throw wrongType(`${path}.fingerprint`, 'one line', fingerprint);
  const provider = { ...withKeyInBody(call, body), ...(isPivot && { isPivot }) };
  return { ...plainStepOf(event, path, limits), provider, body };
}

function plainStepOf(event: Step, path: string, limits: InputLimits): StepEvent {
  const { name, url = '', fingerprint = '', compensation, service } = event;
  return {
    type: 'step',
    name,
    url,
    fingerprint,
    compensation: compensation && compensationOf(compensation, event, path, limits),
    ...(service !== undefined && { service }),
    ...(event.read_only && { isReadOnly: true }),
    ...(event.require_receipt && { requiresReceipt: true }),
    ...(event.timeout_ms !== undefined && { timeoutMs: event.timeout_ms }),
  };
}

function checkHttpUrl(url: string, field: string): void {
  checkBranchUrl(url, 'http', field);
  if (!isHttpUrl(url)) throw wrongType(field, 'an HTTP URL', url);
}

/** @throws InvalidRequestError */
export function cleanupOf(
  event: Pick<EventOf<'cleanup'>, 'compensation' | 'require_receipt'>,
  eventPath: string,
  limits: InputLimits,
): Compensation {
  const {
    url = '',
    payload,
    require_receipt: requiresReceipt = event.require_receipt,
  } = event.compensation;
  const path = `${eventPath}.compensation`;
  checkBranchUrl(url, 'http', `${path}.url`);
  return {
    url,
    payload: storedText(payload, path, 'payload', limits),
    ...(requiresReceipt && { requiresReceipt }),
  };
}

/** @throws InvalidRequestError */
export function compensationOf(
  undo: CompensationInput,
  rules: CallRules,
  eventPath: string,
  limits: InputLimits,
): Compensation {
  const plain = cleanupOf(
    { compensation: undo, require_receipt: rules.require_receipt },
    eventPath,
    limits,
  );
  const call = withKeyOf(plain, undo, `${eventPath}.compensation`);
  return rules.timeout_ms === undefined ? call : { ...call, timeoutMs: rules.timeout_ms };
}

function withKeyOf(plain: Compensation, undo: CompensationInput, path: string): Compensation {
  const [{ url, payload }, { idempotency }] = [plain, undo];
  if (idempotency === undefined) {
    checkNeedsNoKey(Buffer.from(payload), `${path}.payload`);
    return plain;
  }
  const provider = workflowCompensationOf({ ...undo, idempotency }, path);
  if (provider.encoding === 'form' || provider.inputs !== undefined)
    checkObjectPayload(payload, `${path}.payload`);
  const inUrl = placeholdersIn(url);
  const inBody = Object.keys(provider.inputs ?? {}).filter((name) => !inUrl.includes(name));
  const shadowed = inBody.length === 0 ? undefined : shadowedInput(Buffer.from(payload), inBody);
  if (shadowed === undefined) return { url, payload, provider: withKeyInBody(provider, payload) };
  throw new InvalidRequestError(
    `${path}.inputs.${shadowed} is a field that the payload has already; give the compensation a payload without it`,
  );
}
