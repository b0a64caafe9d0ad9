// Child workflows, and fan-out, which runs one child for each item of a list. Pure.
//
// A workflow's journal (its recorded steps) is too small for 100,000 children. So a fan-out splits
// its items into slices, and runs a built-in workflow for one slice after the other, whose children
// are the items. Step names, gids and slice boundaries are stored, so their derivation must never
// change.

import { createHash } from 'node:crypto';
import { transactionBody } from '../../coordinator/http-body.ts';
import { checkFields, checkObject, type FieldsOf, invalidOption } from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import { checkGid } from '../../transactions/transaction.ts';
import {
  type ChildOptions,
  checkWorkflow,
  type FanOutOptions,
  type Flow,
  type Workflow,
} from '../definition.ts';
import { checkCallback, startRequest } from '../start-request.ts';
import { toJson } from '../wire.ts';
import { fingerprintOf, type Step } from './steps.ts';

/** The name of the built-in workflow that runs one slice of a fan-out. */
export const FAN_OUT = 'assent.fanOut';

const OPTIONS: FieldsOf<ChildOptions> = { gid: true, labels: true, callback: true, optional: true };
/** The longest gid that the barrier's table holds. */
const GID_CHARS_MAX = 128;
const HASH_CHARS = 32;
const CONCURRENCY = 10;
const CONCURRENCY_MAX = 200;
/**
 * The items per slice. A child takes three of the journal's 2,000 rows, and the cost of each change
 * grows with the number of rows.
 */
const SLICE_ITEMS = { min: CONCURRENCY_MAX, max: 500 };
/** Slices grow beyond their minimum size to stay within this count. */
const SLICES_WANTED_MAX = 500;
const SLICE_CHARS_MAX = 128 * 1024;
/** An internal option, which only the workflow of a slice passes. */
const SLICE_CONCURRENCY = Symbol('concurrency');

export interface Parent {
  readonly workflow: Workflow;
  readonly gid: string;
  /** The number of the parent's run, from 1. Continue-as-new increments it. */
  readonly generation: number;
}

/** A batch of consecutive items of a fan-out, each of which gets a child workflow. */
export interface Slice {
  readonly workflow: string;
  /** The position of the slice's first item. */
  readonly from: number;
  readonly items: readonly unknown[];
  readonly concurrency: number;
}

export function childStep(
  parent: Parent,
  name: string,
  child: Workflow,
  input: string,
  options: ChildOptions & { readonly [SLICE_CONCURRENCY]?: number },
): Step {
  checkWorkflow(child);
  checkFields(checkObject(options, 'its options'), 'its options', OPTIONS);
  if (options.callback !== undefined) checkCallback(options.callback);
  const { optional: isOptional = false } = options;
  if (typeof isOptional !== 'boolean') throw invalidOption('optional', 'true or false', isOptional);
  const gid = checkGid(options.gid ?? gidOfChild(parent, name));
  const fingerprint = fingerprintOf(parent.workflow, name, 'child', `${child.name} ${input}`);
  const start = transactionBody(startRequest(child, input, { ...options, gid }));
  return {
    name,
    begin: { type: 'child', name, fingerprint, start, concurrency: options[SLICE_CONCURRENCY] },
    isOptional,
  };
}

/**
 * The gid is unique: no step name contains `~`, and the gids under which a workflow's runs before
 * continue-as-new are kept end in a number, as in `~2`.
 */
function gidOfChild({ gid, generation }: Parent, name: string): string {
  const whole = `${gid}~${generation === 1 ? '' : `${generation}.`}${name}`;
  if (whole.length <= GID_CHARS_MAX) return whole;
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, HASH_CHARS);
  // Keep the start of the gid, because a token may be limited to a gid prefix.
  const head = whole.slice(0, GID_CHARS_MAX - HASH_CHARS - 1).replace(/[\ud800-\udbff]$/, '');
  return `${head}~${hash}`;
}

/** The items as JSON. @throws UsageError */
export function itemsOf(child: Workflow, items: readonly unknown[]): readonly string[] {
  checkWorkflow(child);
  if (!Array.isArray(items)) throw invalidOption('items', 'a list', items);
  return Array.from(items, (item) => toJson(item ?? null));
}

export function slicesOf(
  child: Workflow,
  items: readonly string[],
  options: FanOutOptions,
): readonly Slice[] {
  checkFields(checkObject(options, 'its options'), 'its options', { concurrency: true });
  const { concurrency = CONCURRENCY } = options;
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > CONCURRENCY_MAX)
    throw invalidOption('concurrency', `a whole number from 1 to ${CONCURRENCY_MAX}`, concurrency);
  const wanted = Math.ceil(items.length / SLICES_WANTED_MAX);
  const countMax = Math.min(SLICE_ITEMS.max, Math.max(SLICE_ITEMS.min, wanted));
  const slices: (Slice & { readonly items: string[] })[] = [];
  let chars = 0;
  for (const [from, item] of items.entries()) {
    const last = slices.at(-1);
    chars += item.length;
    if (last !== undefined && last.items.length < countMax && chars <= SLICE_CHARS_MAX)
      last.items.push(item);
    else {
      slices.push({ workflow: child.name, from, items: [item], concurrency });
      chars = item.length;
    }
  }
  return slices;
}

/**
 * `slice.items` are JSON texts. The step's fingerprint, which a replay must match, omits the
 * concurrency, because a deploy may change that.
 */
export function sliceStep(parent: Parent, name: string, slice: Slice): Step {
  const { items, ...rest } = slice;
  const list = `[${items.join()}]`;
  const input = `${JSON.stringify(rest).slice(0, -1)},"items":${list}}`;
  const { headers, retryInterval } = parent.workflow;
  const workflow = {
    name: FAN_OUT,
    ...(headers && { headers }),
    ...(retryInterval === undefined ? {} : { retryInterval }),
  };
  const start = transactionBody(startRequest(workflow, input, { gid: gidOfChild(parent, name) }));
  const fingerprint = fingerprintOf(parent.workflow, name, 'child', `${slice.workflow} ${list}`);
  return { name, begin: { type: 'child', name, fingerprint, start, concurrency: undefined } };
}

/** The workflow of a slice, for a worker with these workflows. */
export function fanOutWorkflow(workflows: readonly Workflow[]): Workflow {
  async function run(
    flow: Flow,
    { workflow: name, from, items, concurrency }: Slice,
  ): Promise<unknown[]> {
    const child = workflows.find((one) => one.name === name);
    if (child === undefined) throw new UsageError(`this worker has no workflow named ${name}`);
    const options: ChildOptions = { [SLICE_CONCURRENCY]: concurrency } as ChildOptions;
    const results: unknown[] = [];
    const queue = items.entries();
    const work = async (): Promise<void> => {
      for (const [at, item] of queue)
        results[at] = await flow.executeChild(`item-${from + at}`, child, item, options);
    };
    await Promise.all(Array.from({ length: Math.min(concurrency, CONCURRENCY_MAX) }, work));
    return results;
  }
  return { name: FAN_OUT, strict: true, run };
}
