// Turns `flow.executeChild` into a step. The gids of children are stored, so their derivation must
// never change. Pure.

import { createHash } from 'node:crypto';
import { transactionBody } from '../../coordinator/http-body.ts';
import { checkFields, type FieldsOf, invalidOption } from '../../core/arguments.ts';
import { checkGid } from '../../transactions/transaction.ts';
import { type ChildOptions, checkWorkflow, type Workflow } from '../definition.ts';
import { checkDestination, rootStartRequest, startRequest } from '../start-request.ts';
import { fingerprintOf } from './fingerprint.ts';
import type { Step } from './steps.ts';

const OPTIONS: FieldsOf<ChildOptions> = {
  gid: true,
  labels: true,
  queue: true,
  callback: true,
  optional: true,
};
/** The longest gid that the barrier's table holds. */
const GID_CHARS_MAX = 128;
const HASH_CHARS = 32;
/** An internal option, which only the workflow of a slice passes (slices.ts). */
export const SLICE_CONCURRENCY = Symbol('concurrency');

export interface Parent {
  readonly workflow: Workflow;
  readonly gid: string;
  /** The number of the parent's run, from 1. Continue-as-new increments it. */
  readonly generation: number;
}

export function childStep(
  parent: Parent,
  name: string,
  child: Workflow,
  input: string,
  options: ChildOptions & { readonly [SLICE_CONCURRENCY]?: number },
): Step {
  checkWorkflow(child);
  checkFields(options, 'its options', OPTIONS);
  if (options.callback !== undefined || options.queue !== undefined) checkDestination(options);
  const { optional: isOptional = false } = options;
  if (typeof isOptional !== 'boolean') throw invalidOption('optional', 'true or false', isOptional);
  const gid = checkGid(options.gid ?? gidOfChild(parent, name));
  const fingerprint = fingerprintOf(parent.workflow, name, 'child', `${child.name} ${input}`);
  // Another parent can choose the same explicit gid, so the cluster must remember that gid itself.
  const requestOf = options.gid === undefined ? startRequest : rootStartRequest;
  const start = transactionBody(requestOf(child, input, { ...options, gid }));
  return {
    name,
    begin: { type: 'child', name, fingerprint, start, concurrency: options[SLICE_CONCURRENCY] },
    isOptional,
    isItem: SLICE_CONCURRENCY in options,
  };
}

/**
 * The gid is unique: no step name contains `~`, and the gids under which a workflow's runs before
 * continue-as-new are kept end in a number, as in `~2`.
 */
export function gidOfChild({ gid, generation }: Parent, name: string): string {
  const whole = `${gid}~${generation === 1 ? '' : `${generation}.`}${name}`;
  if (whole.length <= GID_CHARS_MAX) return whole;
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, HASH_CHARS);
  // Keep the start of the gid, because a token may be limited to a gid prefix.
  const head = whole.slice(0, GID_CHARS_MAX - HASH_CHARS - 1).replace(/[\ud800-\udbff]$/, '');
  return `${head}~${hash}`;
}
