// Reports values that a later reader would get differently. The SDK accepts them, because only the
// application knows whether the difference matters.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { types } from 'node:util';
import { changedPath, isObject, jsonOf } from '../client/core/changed-values.ts';
import { outputAsOf } from '../client/core/past-validation.ts';
import { type ValidatedValue, type ValueUse, valueUses } from '../client/core/value-channel.ts';

/** A year, a month, a day and an hour, so that each part of a date differs. */
const LATER_MS = (397 * 24 + 1) * 3_600_000;

/** Each is reported once in a process, because `explore` meets it in every run. */
const reported = new Set<string>();

const watchers = new Set<symbol>();

/** Checks the values of this process until every caller has called the returned function. */
export function watchValues(): () => void {
  const watcher = Symbol('watcher');
  if (watchers.size === 0) subscribe(valueUses.name, check);
  watchers.add(watcher);
  return () => {
    if (watchers.delete(watcher) && watchers.size === 0) unsubscribe(valueUses.name, check);
  };
}

function check(message: unknown): void {
  const use = message as ValueUse;
  const loss = use.kind === 'serialized' ? lossOf(use.value, use.what) : driftOf(use);
  if (loss === undefined || reported.has(loss)) return;
  reported.add(loss);
  process.emitWarning(loss, 'DtmValueWarning');
}

/** What the value's type shows, and its JSON lacks. No getter is called, as one may load data. */
function lossOf(value: unknown, path: string): string | undefined {
  if (!isObject(value) || 'toJSON' in value) return undefined;
  const lost = types.isNativeError(value) ? 'message' : inheritedGetterOf(value);
  if (lost !== undefined && !Object.keys(value).includes(lost))
    return `JSON drops ${path}.${lost}, so its reader gets undefined. Use a plain object, or add toJSON()`;
  for (const [key, { enumerable, value: part }] of Object.entries(
    Object.getOwnPropertyDescriptors(value),
  )) {
    const loss = enumerable && lossOf(part, Array.isArray(value) ? `${path}[]` : `${path}.${key}`);
    if (typeof loss === 'string') return loss;
  }
  return undefined;
}

function inheritedGetterOf(value: object): string | undefined {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return undefined;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  return (
    members.find(([, member]) => member.get !== undefined)?.[0] ?? inheritedGetterOf(prototype)
  );
}

function driftOf({ schema, read }: ValidatedValue): string | undefined {
  const nowMs = Date.now();
  const today = outputAsOf(schema, read, () => nowMs);
  const later = outputAsOf(schema, read, () => nowMs + LATER_MS);
  // A value that has expired is validated as of its acceptance.
  if (today === undefined || later === undefined) return undefined;
  const path = changedPath(jsonOf(today.value), jsonOf(later.value), () => true);
  return path === undefined
    ? undefined
    : `a schema gives another value${path} on a later day, so a replay would read that. Take the time and random values in a step`;
}
