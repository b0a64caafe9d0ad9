// The slices of a fan-out. Pure.
//
// A workflow's journal is too small for 100,000 children. So a fan-out splits its items into slices,
// and runs a built-in workflow for each slice, whose children are the items. Step names and slice
// boundaries are stored, so their derivation must never change.

import { transactionBody } from '../../coordinator/http-body.ts';
import {
  checkFields,
  checkObject,
  checkStringMap,
  type FieldsOf,
  flagOf,
  invalidOption,
} from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import {
  checkWorkflow,
  type FanOutOptions,
  type Flow,
  type ItemOutcome,
  type Workflow,
} from '../definition.ts';
import { type FailedView, failedViewOf, WorkflowFailedError, workflowFailure } from '../errors.ts';
import { startRequest } from '../start-request.ts';
import { toJson } from '../wire.ts';
import { gidOfChild, type Parent, SLICE_CONCURRENCY } from './children.ts';
import { fingerprintOf } from './fingerprint.ts';
import { resultJson, Unrecorded, unrecordedError } from './results.ts';
import type { Step } from './steps.ts';

/** The names of the built-in workflows that run one slice. */
export const FAN_OUT = 'assent.fanOut';
/** Running fan-outs have this name, so it must never change. */
const FAN_OUT_INDEPENDENT = 'assent.fanOutIndependent';

const OPTIONS: FieldsOf<FanOutOptions> = { concurrency: true, labels: true, independent: true };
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
/** Leaves room for the rest of the request that reports them. */
const RESULTS_BYTES_MAX = 4 * 1024 * 1024 - 64 * 1024;
const LABELS_MAX = 16;
const LABELS_CHARS_MAX = 1_024;
const LABEL_KEY = /^[A-Za-z0-9][\w./-]{0,62}$/;
const LABEL_VALUE = /^(?!\s)[^,\p{C}\p{Zl}\p{Zp}]{1,128}(?<!\s)$/u;

type Labels = Readonly<Record<string, string>>;

/** A batch of consecutive items of a fan-out, each of which gets a child workflow. */
export interface Slice {
  readonly workflow: string;
  /** The position of the slice's first item. */
  readonly from: number;
  readonly items: readonly unknown[];
  readonly concurrency: number;
  readonly labels?: readonly Labels[];
  readonly isIndependent: boolean;
}

/** How an independent item has ended, in the result of its slice. */
type StoredOutcome = { readonly value?: unknown } | ({ readonly gid: string } & FailedView);

/** The items as JSON. @throws UsageError */
export function itemsOf(child: Workflow, items: readonly unknown[]): readonly string[] {
  checkWorkflow(child);
  if (!Array.isArray(items)) throw invalidOption('items', 'a list', items);
  return Array.from(items, (item) => toJson(item ?? null));
}

export function slicesOf(
  child: Workflow,
  items: readonly string[],
  rawItems: readonly unknown[],
  options: FanOutOptions,
): readonly Slice[] {
  checkFields(options, 'its options', OPTIONS);
  const { concurrency = CONCURRENCY, labels } = options;
  const isIndependent = flagOf(options.independent, 'independent') === true;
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
      slices.push({ workflow: child.name, from, items: [item], concurrency, isIndependent });
      chars = item.length;
    }
  }
  if (labels === undefined) return slices;
  if (typeof labels !== 'function') throw invalidOption('labels', 'a function of the item', labels);
  const all = rawItems.map((item, at) => checkLabels(labels(item as never, at), at));
  return slices.map((one) => ({
    ...one,
    labels: all.slice(one.from, one.from + one.items.length),
  }));
}

/**
 * `slice.items` are JSON texts. The step's fingerprint, which a replay must match, omits the
 * concurrency and the labels, because a deploy may change those.
 */
export function sliceStep(parent: Parent, name: string, slice: Slice, sliceCount: number): Step {
  const { items, isIndependent, ...rest } = slice;
  const list = `[${items.join()}]`;
  const input = `${JSON.stringify(rest).slice(0, -1)},"items":${list}}`;
  const { headers, retryInterval } = parent.workflow;
  const workflow = {
    name: isIndependent ? FAN_OUT_INDEPENDENT : FAN_OUT,
    ...(headers && { headers }),
    ...(retryInterval === undefined ? {} : { retryInterval }),
  };
  const start = transactionBody(startRequest(workflow, input, { gid: gidOfChild(parent, name) }));
  const fingerprint = fingerprintOf(
    parent.workflow,
    name,
    'child',
    `${slice.workflow} ${list}${isIndependent ? ' independent' : ''}`,
  );
  // The cluster rejects a fan-out that its journal cannot hold, before any item has begun.
  const slices = slice.from === 0 ? sliceCount : undefined;
  return {
    name,
    begin: { type: 'child', name, fingerprint, start, concurrency: undefined, slices },
  };
}

/** The cluster's rules. A slice's input is stored, so no deploy could fix a label that it rejects. */
function checkLabels(labels: Labels, at: number): Labels {
  const what = `the labels of item ${at}`;
  checkStringMap(checkObject(labels, what), what);
  const entries = Object.entries(labels);
  const isValid = ([key, value]: readonly [string, string]): boolean =>
    LABEL_KEY.test(key) && value.length <= 128 && LABEL_VALUE.test(value);
  if (
    entries.length <= LABELS_MAX &&
    entries.every(isValid) &&
    JSON.stringify(labels).length <= LABELS_CHARS_MAX
  )
    return labels;
  throw new UsageError(
    `${what} must be at most ${LABELS_MAX}, of ${LABELS_CHARS_MAX} characters together. A key has 1 to 63 letters, digits and _ . / -, and a value 1 to 128 printable characters without a comma or blanks at its ends`,
  );
}

/** One entry for each item. `values` is undefined if the slice's result could not be recorded. */
export function resultsOfSlice(name: string, slice: Slice, values: unknown): unknown[] {
  if (!slice.isIndependent) return (values as unknown[] | undefined) ?? slice.items.map(() => null);
  const outcomeOf = (stored: StoredOutcome | undefined): ItemOutcome<unknown> => {
    if (stored === undefined)
      return { status: 'unknown', reason: unrecordedError(name, 'it is too large') };
    return 'gid' in stored
      ? { status: 'rejected', reason: workflowFailure(stored.gid, stored) }
      : { status: 'fulfilled', value: stored.value };
  };
  return slice.items.map((_, at) => outcomeOf((values as StoredOutcome[] | undefined)?.[at]));
}

/** The workflows of slices, for a worker with these workflows. */
export function sliceWorkflows(workflows: readonly Workflow[]): readonly Workflow[] {
  return [FAN_OUT, FAN_OUT_INDEPENDENT].map((name) => ({
    name,
    // A slice passes on the items and results of Go workers, whose numbers must not be rounded.
    inexactNumbers: 'throw',
    run: (flow: Flow, slice: Slice) => {
      const child = workflows.find((one) => one.name === slice.workflow);
      if (child === undefined)
        throw new UsageError(`this worker has no workflow named ${slice.workflow}`);
      return runSlice(flow, child, { ...slice, isIndependent: name !== FAN_OUT });
    },
  }));
}

async function runSlice(flow: Flow, child: Workflow, slice: Slice): Promise<unknown> {
  const { from, items, concurrency, labels, isIndependent } = slice;
  const runItem = (at: number, item: unknown): Promise<unknown> => {
    const options = {
      [SLICE_CONCURRENCY]: concurrency,
      optional: isIndependent,
      ...(labels?.[at] && { labels: labels[at] }),
    };
    const result = flow.executeChild(`item-${from + at}`, child, item, options);
    return isIndependent ? result.then(storedSuccess, storedFailure) : result;
  };
  const results: unknown[] = [];
  const queue = items.entries();
  const work = async (): Promise<void> => {
    for (const [at, item] of queue) results[at] = await runItem(at, item);
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, CONCURRENCY_MAX) }, work));
  // The parent then stops at the slice's step, which its `changedSteps` can list.
  const isLost =
    results.some((one) => one instanceof Unrecorded) ||
    Buffer.byteLength(resultJson(results)) > RESULTS_BYTES_MAX;
  return isLost ? new Unrecorded('the results of its items have more than 4 MiB') : results;
}

function storedSuccess(value: unknown): StoredOutcome | Unrecorded {
  return value instanceof Unrecorded ? value : { value };
}

function storedFailure(error: unknown): StoredOutcome {
  if (error instanceof WorkflowFailedError) return { gid: error.gid, ...failedViewOf(error) };
  throw error;
}
