// A second copy of the client, minified and in a realm of its own, as bundlers and Jest make them.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createContext, runInContext } from 'node:vm';
import { build } from 'esbuild';
import Database from 'libsql';
import { describe, expect, it } from 'vitest';
import { ServiceFailure } from '../../../src/client/core/errors.ts';
import * as own from '../../../src/client/index.ts';
import { ExplorationError } from '../../../src/testing/index.ts';
import { freePort } from '../../support/free-ports.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { ONE_ROUND } from './lib/timeouts.ts';
import { begun, S, status, undoable, world } from './typed-workflows/world.ts';

type Client = typeof own;

/** Node's own globals. Those of the language, such as Error and Promise, are the realm's. */
const realm = createContext({
  ...{ process, Buffer, URL, URLSearchParams, TextEncoder, TextDecoder, performance },
  ...{ fetch, Headers, Response, AbortController, AbortSignal },
  ...{ setTimeout, clearTimeout, queueMicrotask },
});

async function copyOf<Exports>(file: string): Promise<Exports> {
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, file)],
    ...{ bundle: true, minify: true, write: false, format: 'cjs', platform: 'node' },
    packages: 'external',
  });
  const module = { exports: {} };
  const load = runInContext(`(module, require) => {${outputFiles[0]!.text}}`, realm) as (
    ...given: unknown[]
  ) => void;
  load(module, createRequire(import.meta.url));
  return module.exports as Exports;
}

const other = await copyOf<Client>('src/client/index.ts');

function errorsOf(copy: Client): Readonly<Record<string, Error>> {
  const invalid = new copy.InvalidRequestError('text', 'none');
  return {
    AlreadyEndedError: new copy.AlreadyEndedError('text', 500, 'succeeded'),
    BranchError: new copy.BranchError('text'),
    CancelledError: new copy.CancelledError('text', 'none'),
    CommitUnknownError: new copy.CommitUnknownError('text'),
    CoordinatorError: new copy.CoordinatorError('text', 500, 'unknown'),
    DuplicateError: new copy.DuplicateError('text'),
    FailureError: new copy.FailureError('text'),
    GidTakenError: new copy.GidTakenError('text'),
    InvalidRequestError: new copy.InvalidRequestError('text', 'none', invalid),
    KeyHeldError: new copy.KeyHeldError('text', 423, 'none'),
    LeaseLostError: new copy.LeaseLostError('g'),
    NondeterminismError: new copy.NondeterminismError('g', 'text'),
    OngoingError: new copy.OngoingError('text'),
    ProgressNotReachedError: new copy.ProgressNotReachedError('g'),
    RefusedError: new copy.RefusedError('text', 'none'),
    SignatureError: new copy.SignatureError('text'),
    StepExhaustedError: new copy.StepExhaustedError('a', { attempts: 1 }),
    StepRefusedError: new copy.StepRefusedError('a', { body: '' }),
    UnavailableError: new copy.UnavailableError('text', 'none'),
    UsageError: new copy.UsageError('text'),
    WorkflowFailedError: new copy.WorkflowFailedError('g', 'refused: step a was refused', false),
    WorkflowNotFoundError: new copy.WorkflowNotFoundError('g', invalid),
    XaOutcomeError: new copy.XaOutcomeError('text'),
  };
}

const CLASSES = Object.keys(own).filter((name) => name.endsWith('Error'));
const classOf = (copy: Client, name: string) => Reflect.get(copy, name) as typeof Error;

it('has an example of every class', () => {
  expect(['DtmError', ...Object.keys(errorsOf(own))].sort()).toEqual([...CLASSES].sort());
});

const PROMISED_NAMES: Readonly<Record<string, string>> = {
  AlreadyEndedError: 'CoordinatorError',
  CancelledError: 'AbortError',
  StepExhaustedError: 'FailureError',
  StepRefusedError: 'FailureError',
  WorkflowFailedError: 'FailureError',
};

it.each(Object.entries(errorsOf(other)))(
  '%s prints as its class, unless the reference gives it another name',
  (name, error) => {
    expect(error.name).toBe(PROMISED_NAMES[name] ?? name);
  },
);

describe.each([
  ['the other copy', other, own],
  ['this copy', own, other],
])('an error of %s', (_, maker, reader) => {
  it.each(Object.entries(errorsOf(maker)))('%s has the same classes in both', (_name, error) => {
    const inherited = CLASSES.filter((name) =>
      Object.prototype.isPrototypeOf.call(classOf(maker, name).prototype, error),
    );
    expect(CLASSES.filter((name) => error instanceof classOf(reader, name))).toEqual(inherited);
    expect(reader.httpAnswerOf(error)).toEqual(maker.httpAnswerOf(error));
    expect(reader.grpcStatusOf(error)).toEqual(maker.grpcStatusOf(error));
  });
});

class SdkError extends Error {}
class GatewayError extends SdkError {
  readonly code = 'FAILURE';
  readonly outcome = 'unknown';
}
const serialized = JSON.stringify(new own.StepRefusedError('a', { body: '' }));

it.each([
  new GatewayError('timed out'),
  Object.assign(new Error('with the body of a response'), JSON.parse(serialized) as object),
  Object.assign(new SdkError('with the body of a response'), JSON.parse(serialized) as object),
  Object.assign(new Error('of an SDK'), { code: 'REFUSED' }),
  Object.assign(new Error('of an SDK'), { code: 'toString', outcome: 'none' }),
  { code: 'FAILURE', outcome: 'none', message: 'parsed from JSON' },
  null,
])('%o is none of them', (value) => {
  expect(CLASSES.filter((name) => value instanceof classOf(own, name))).toEqual([]);
});

it("does not pay in another way after a library's error that looks like a refusal", async () => {
  const at = await world();
  let attempts = 0;
  const charge = (): string => {
    attempts += 1;
    if (attempts === 1) throw new GatewayError('timed out');
    return 'first card';
  };
  const handle = await begun(at, (flow) =>
    flow.step('charge', charge, { compensate: false }).catch(() => 'second card'),
  );
  expect(await at.cluster.run(handle.result())).toBe('first card');
});

it("knows an application's subclass of another copy's class, whatever its name", () => {
  class Declined extends other.FailureError {}
  expect(own.httpAnswerOf(Object.assign(new Declined('no'), { name: 'Declined' })).status).toBe(
    409,
  );
});

it("knows the bytes of a service's failure that another copy has read", async () => {
  const copy = await copyOf<{ ServiceFailure: typeof ServiceFailure }>('src/client/core/errors.ts');
  expect(new copy.ServiceFailure('no', Buffer.from('no'))).toBeInstanceOf(ServiceFailure);
  expect(new other.FailureError('no')).not.toBeInstanceOf(ServiceFailure);
});

it("knows another test kit's error", async () => {
  const kit = await copyOf<{ ExplorationError: typeof ExplorationError }>(
    'src/testing/exploration-error.ts',
  );
  const finding = { problem: 'invariant', failures: [], story: [], seed: '' } as const;
  expect(new kit.ExplorationError('text', finding, undefined)).toBeInstanceOf(ExplorationError);
  expect(new Error('text')).not.toBeInstanceOf(ExplorationError);
});

it("reads Node's errors, so a refused connection has done nothing", async () => {
  const endpoints = [`http://127.0.0.1:${await freePort()}`];
  const client = other.createClient({ endpoints, ...ONE_ROUND });
  const submitted = client.saga().add({ action: `${S}/a`, compensate: '' });
  await expect(submitted.submit()).rejects.toMatchObject({ code: 'UNAVAILABLE', outcome: 'none' });
});

it("takes another realm's Promise.any of refusals for a refusal", () => {
  const all = new AggregateError([new own.FailureError('no'), new other.FailureError('no')]);
  expect(other.httpAnswerOf(all).status).toBe(409);
  const batch = Object.assign(new Error('half done'), { errors: [new own.FailureError('no')] });
  expect(other.httpAnswerOf(batch).status).toBe(500);
});

it("runs the other copy's workflow, handlers and barrier, and takes its dates", async () => {
  const at = await world();
  const database = new Database(':memory:');
  database.exec(other.barrierSchema('sqlite').join(';'));
  const barrier = other.sqliteBarrier(database);
  const paid: number[] = [];
  const pay = own.branchHandler(other.typed<number>(), (branch, cents) =>
    barrier.call(branch, () => {
      if (cents > 100) throw new other.FailureError('too much');
      paid.push(cents);
    }),
  );
  at.cluster.serve('http://bank', other.createRouter({ '/pay': pay }, { signature: false }).fetch);
  const workflow = other.createWorkflow({
    name: 'w',
    signals: { bill: other.repeatable(other.typed<number>()) },
    async run(flow) {
      await flow.sleepUntil('opening', runInContext('new Date(1)', realm) as Date);
      for (let count = 0; ; count += 1) {
        const payload = await flow.waitFor('bill');
        try {
          await flow.call(other.stepName('pay', count), {
            url: 'http://bank/pay',
            payload,
            compensate: false,
          });
        } catch (error) {
          if (error instanceof other.StepRefusedError) return count;
          throw error;
        }
      }
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
  for (const cents of [5, 5, 500]) await at.cluster.run(handle.signal('bill', cents));
  expect(await at.cluster.run(handle.result())).toBe(2);
  expect([paid, at.errors]).toEqual([[5, 5], []]);
});

it('keeps the rejections of its workflows from the process, beside the other copy', async () => {
  const at = await world();
  at.answers.set('/no', status(409)).set('/slow', () => at.cluster.sleep('2s').then(status(200)));
  const run = async (flow: own.StrictFlow): Promise<string> => {
    const early = (async () => await flow.call('no', undoable('no')))();
    await flow.call('slow', undoable('slow'));
    return early.then(String, () => 'caught');
  };
  const foreign = await world({}, other);
  foreign.answers.set('/no', status(409));
  foreign.answers.set('/slow', () => foreign.cluster.sleep('2s').then(status(200)));
  const [first, second] = await Promise.all([begun(at, run), begun(foreign, run)]);
  const results = [at.cluster.run(first.result()), foreign.cluster.run(second.result())];
  expect(await Promise.all(results)).toEqual(['caught', 'caught']);
});
