// A refusal becomes a success only where the coordinator's record shows that what was asked has been
// done. Otherwise a program would take a payment for made that never was.

import { afterEach, describe, expect, it } from 'vitest';
import { createClient, GidTakenError, type SagaOptions } from '../../../src/client/index.ts';
import {
  type Received,
  type Reply,
  refusal,
  SUCCESS,
  startServer,
  stopServers,
} from './lib/fake-dtm.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';

afterEach(stopServers);

const PAYMENT = { action: 'http://a/pay', compensate: 'http://a/refund', payload: { amount: 30 } };

/** As `query` of Assent and of dtm shows what a submit stored. */
const PAYMENT_ON_RECORD = {
  gid: 'order-1',
  trans_type: 'saga',
  steps: [{ action: PAYMENT.action, compensate: PAYMENT.compensate }],
  payloads: ['{"amount":30}'],
  protocol: 'http',
  options: '{"concurrent":false}',
  concurrent: false,
};

/** Refuses every change as `text` says, and shows `transaction` to those who query. */
function refusing(text: string, transaction: object | null) {
  return ({ route }: Received): Reply =>
    route === 'query' ? { body: { branches: [], transaction } } : refusal(text);
}

async function submitTo(
  respond: (received: Received) => Reply,
  options: SagaOptions = {},
  amount = 30,
): Promise<void> {
  const { url } = await startServer(respond);
  const client = createClient({ endpoints: [url], ...LONG_TIMEOUTS });
  const payload = { amount };
  await client
    .saga({ gid: 'order-1', ...options })
    .add({ ...PAYMENT, payload })
    .submit();
}

describe('a submit that is refused because its gid is in use', () => {
  const taken = refusing("current status 'succeed', cannot sumbmit.", {
    ...PAYMENT_ON_RECORD,
    status: 'succeed',
  });

  it.each([{}, { waitResult: true }])(
    'throws when the gid is that of another payment: %o',
    async (options) => {
      const submitted = submitTo(taken, options, 99);
      await expect(submitted).rejects.toBeInstanceOf(GidTakenError);
      await expect(submitted).rejects.toMatchObject({
        code: 'GID_TAKEN',
        outcome: 'none',
        message:
          'gid order-1 belongs to another transaction, a saga that has succeeded. Its payloads differ ' +
          'from this request, so this call did nothing',
      });
    },
  );

  it.each([
    ['timeout_to_fail', { timeoutToFailSeconds: 60 }],
    ['branch_headers', { branchHeaders: { tenant: '7' } }],
    ['custom_data', { concurrent: true }],
  ] as const)(
    'succeeds when only its %s differs, because the payment was made',
    async (_field, options) => {
      await expect(submitTo(taken, options)).resolves.toBeUndefined();
    },
  );

  it('throws when the record has another type, or another URL', async () => {
    const tcc = { gid: 'order-1', trans_type: 'tcc', status: 'succeed' };
    await expect(submitTo(refusing('no', tcc))).rejects.toThrow('a tcc that');
    const steps = [{ action: 'http://b/pay', compensate: PAYMENT.compensate }];
    const elsewhere = { ...PAYMENT_ON_RECORD, status: 'succeed', steps };
    await expect(submitTo(refusing('no', elsewhere))).rejects.toThrow('Its steps differ');
  });

  it('is a success when the record is that of the same payment', async () => {
    await submitTo(taken);
    await submitTo(taken, { waitResult: true });
  });

  it('has an unknown outcome when the record does not show what it was asked for', async () => {
    const bare = { ...PAYMENT_ON_RECORD, steps: undefined, payloads: undefined };
    const submitted = submitTo(refusing('no', { ...bare, status: 'succeed' }));
    await expect(submitted).rejects.toMatchObject({ code: 'REFUSED', outcome: 'unknown' });
  });

  it('is that of an earlier call when the record does not show whether it is the same', async () => {
    const bare = { ...PAYMENT_ON_RECORD, steps: undefined, payloads: undefined, status: 'succeed' };
    const text = "current status 'succeed', cannot sumbmit.";
    await expect(submitTo(refusing(text, bare))).rejects.toMatchObject({
      code: 'GID_TAKEN',
      outcome: 'none',
      message: expect.stringContaining('gid order-1 was already used') as string,
    });
  });

  it('has an unknown outcome when nobody can say what is on record', async () => {
    const silent = ({ route }: Received): Reply =>
      route === 'query'
        ? { status: 500, body: { message: 'x' } }
        : refusal("current status 'succeed', cannot sumbmit.");
    await expect(submitTo(silent)).rejects.toMatchObject({ code: 'REFUSED', outcome: 'unknown' });
  });

  it('has an unknown outcome when an earlier attempt may have arrived', async () => {
    let submits = 0;
    const late = ({ route }: Received): Reply => {
      if (route === 'query') return { status: 500, body: { message: 'x' } };
      submits += 1;
      return submits === 1 ? { drop: true } : refusal('no money');
    };
    await expect(submitTo(late)).rejects.toMatchObject({ code: 'REFUSED', outcome: 'unknown' });
    expect(submits).toBe(2);
  });

  it('has an unknown outcome when the caller gives up while the record is asked for', async () => {
    const controller = new AbortController();
    const { url } = await startServer(({ route }) => {
      if (route !== 'query') return refusal('wait result not return success:');
      controller.abort();
      return { hang: true };
    });
    const saga = createClient({ endpoints: [url], ...LONG_TIMEOUTS })
      .saga({ waitResult: true })
      .add(PAYMENT);
    await expect(saga.submit({ signal: controller.signal })).rejects.toMatchObject({
      code: 'CANCELLED',
      outcome: 'unknown',
    });
  });

  it('certainly did nothing when the record says that it is rolled back', async () => {
    const failed = { ...PAYMENT_ON_RECORD, status: 'failed', rollback_reason: 'no money' };
    await expect(submitTo(refusing('no money', failed))).rejects.toMatchObject({
      code: 'REFUSED',
      outcome: 'none',
    });
  });
});

describe('a saga that goes on after its first attempt', () => {
  const lastError = 'POST /pay answered 201; only 200 means done';
  const branch = { branch_id: '01', op: 'action', url: PAYMENT.action, status: 'prepared' };
  const stuck = ({ route }: Received): Reply => {
    const last_error = `action of branch 01: ${lastError}`;
    const detail = `${last_error}; the next call is made by 2026-12-01T08:00:20.000Z`;
    const message = 'wait result not return success: FAILURE';
    if (route !== 'query') return { status: 409, body: { dtm_result: 'FAILURE', message, detail } };
    const transaction = { ...PAYMENT_ON_RECORD, status: 'submitted', last_error };
    const next_attempt_time = '2026-12-01T10:00:20+02:00';
    const attempts = { attempt_count: 3, last_error: lastError, next_attempt_time };
    return { body: { branches: [{ ...branch, ...attempts }], transaction } };
  };

  it('says what the coordinator says beside its answer: why, and when it is tried next', async () => {
    const { url } = await startServer(stuck);
    const saga = createClient({ endpoints: [url] }).saga({ gid: 'order-1', waitResult: true });
    const error: unknown = await saga
      .add(PAYMENT)
      .submit()
      .catch((refused: unknown) => refused);
    expect(error).toMatchObject({
      code: 'REFUSED',
      outcome: 'unknown',
      message:
        'wait result not return success (action of branch 01: POST /pay answered 201; only 200 means ' +
        'done; the next call is made by 2026-12-01T08:00:20.000Z)',
      transaction: {
        gid: 'order-1',
        status: 'submitted',
        branches: [{ branchId: '01', op: 'action', attemptCount: 3, lastError }],
      },
    });
  });

  it('may have done something when it was stopped by force', async () => {
    const stopped = { ...PAYMENT_ON_RECORD, status: 'failed', not_undone: ['action of branch 01'] };
    const submitted = submitTo(refusing('force stopped by http 127.0.0.1', stopped));
    await expect(submitted).rejects.toMatchObject({ code: 'REFUSED', outcome: 'unknown' });
    // The list of what was not undone may be too long for an answer.
    const omitted = { ...stopped, not_undone: undefined, omitted: ['not_undone'] };
    await expect(submitTo(refusing('stopped', omitted))).rejects.toMatchObject({
      code: 'REFUSED',
      outcome: 'unknown',
    });
  });

  it('is not taken for another one when the record leaves out what is too long', async () => {
    const short = { ...PAYMENT_ON_RECORD, payloads: undefined };
    const omitted = ['payloads', 'custom_data'];
    const succeeded = { ...short, status: 'succeed', omitted };
    const submitted = submitTo(refusing('no', succeeded), { concurrent: true });
    await expect(submitted).rejects.toMatchObject({ code: 'REFUSED', outcome: 'unknown' });
    const concurrent = { ...succeeded, concurrent: true };
    await expect(submitTo(refusing('no', concurrent), { concurrent: true })).rejects.toMatchObject({
      code: 'REFUSED',
      outcome: 'unknown',
    });
  });
});

describe('a prepare that is refused because its gid is in use', () => {
  // The record may be that of another amount: its status must not be taken for that of this payment.
  it.each([
    ['succeed', 'GID_TAKEN'],
    ['submitted', 'GID_TAKEN'],
    ['failed', 'REFUSED'],
  ])('runs nothing, and says so, when the record is %s: %s', async (status, code) => {
    const data = Buffer.from('{"amount":10}');
    const branch = { branch_id: '01', op: 'confirm', url: 'http://a/confirm', status: 'succeed' };
    const branches = [{ ...branch, bin_data: data.toString('base64') }];
    const { url } = await startServer(({ route }) =>
      route === 'query'
        ? { body: { branches, transaction: { trans_type: 'tcc', status } } }
        : refusal(`current status '${status}', cannot prepare.`),
    );
    const client = createClient({ endpoints: [url], ...LONG_TIMEOUTS });
    let ran = false;
    const repeated = client.tcc(
      async () => {
        ran = true;
      },
      { gid: 'order-1' },
    );
    // With this the program can compare what was paid.
    const transaction = { status, branches: [{ url: 'http://a/confirm', payload: data }] };
    await expect(repeated).rejects.toMatchObject({ code, outcome: 'none', transaction });
    expect(ran).toBe(false);
  });
});

describe('a request that the coordinator cannot carry out', () => {
  const message = 'orders must be an object, got 5';

  it.each([
    { status: 500, headers: { 'assent-code': 'INVALID_REQUEST' } },
    { status: 400 },
    { status: 413 },
  ])('certainly did nothing, with the reason of the coordinator: %o', async (reply) => {
    await expect(submitTo(() => ({ ...reply, body: { message } }))).rejects.toMatchObject({
      name: 'InvalidRequestError',
      code: 'INVALID_REQUEST',
      outcome: 'none',
      message,
    });
  });

  it('is told from a waiting submit of which a branch gave no result', async () => {
    const goesOn = { status: 500, body: { message: 'unkown result will be retried: timeout' } };
    await expect(submitTo(() => goesOn)).rejects.toMatchObject({
      code: 'COORDINATOR',
      outcome: 'unknown',
    });
  });
});

describe('a workflow whose gid is in use', () => {
  const ended = (name: string, data: string | null) => ({
    progresses: [],
    transaction: {
      trans_type: 'workflow',
      status: 'succeed',
      result: Buffer.from('first').toString('base64'),
      custom_data: JSON.stringify({ data, name }),
    },
  });
  const execute = async (record: object, data?: string) => {
    const { url } = await startServer(() => ({ body: record }));
    const workflows = createClient({ endpoints: [url], ...LONG_TIMEOUTS })
      .workflows({ callback: 'http://me' })
      .register('pay', async () => 'second');
    return Buffer.from(await workflows.execute('pay', 'order-1', data)).toString();
  };
  const base64 = (text: string) => Buffer.from(text).toString('base64');

  it('does not answer with the result of another workflow, or of other data', async () => {
    await expect(execute(ended('refund', base64('30')), '30')).rejects.toBeInstanceOf(
      GidTakenError,
    );
    await expect(execute(ended('pay', base64('99')), '30')).rejects.toBeInstanceOf(GidTakenError);
    await expect(
      execute({ ...ended('pay', null), transaction: PAYMENT_ON_RECORD }),
    ).rejects.toThrow('belongs to another transaction, a saga');
  });

  it('answers with the recorded result of the same', async () => {
    expect(await execute(ended('pay', base64('30')), '30')).toBe('first');
    expect(await execute(ended('pay', null), '')).toBe('first');
  });

  it('answers with the recorded result where its own came too late', async () => {
    let ends = 0;
    const { url } = await startServer(({ route }) => {
      if (route === 'submit') {
        ends += 1;
        return { status: 500, body: { message: 'storage: NotFound' } };
      }
      const status = ends === 0 ? 'prepared' : 'succeed';
      const { transaction } = ended('pay', null);
      return { body: { progresses: [], transaction: { ...transaction, status } } };
    });
    const workflows = createClient({ endpoints: [url], ...LONG_TIMEOUTS })
      .workflows({ callback: 'http://me' })
      .register('pay', async () => 'second');
    expect(Buffer.from(await workflows.execute('pay', 'order-1')).toString()).toBe('first');
  });
});

describe('an answer that is not the coordinator’s', () => {
  it('is no success, though its status is 200', async () => {
    const page = { body: '<html>Please log in</html>' };
    await expect(submitTo(() => page)).rejects.toMatchObject({
      code: 'COORDINATOR',
      outcome: 'unknown',
    });
  });

  it('is not fetched from the place that a redirect names', async () => {
    const elsewhere = await startServer(() => SUCCESS);
    const headers = { location: `${elsewhere.url}/login` };
    await expect(submitTo(() => ({ status: 302, headers }))).rejects.toMatchObject({ status: 302 });
    expect(elsewhere.received).toEqual([]);
  });

  it('makes no branch succeed that answers with a redirect', async () => {
    const elsewhere = await startServer(() => ({ body: 'welcome' }));
    const dtm = await startServer();
    const service = await startServer(() => ({
      status: 302,
      headers: { location: `${elsewhere.url}/login` },
    }));
    // Without a required receipt, only the status can keep the redirect from being a success.
    const withoutReceipts = [service.url];
    const client = createClient({ endpoints: [dtm.url], withoutReceipts, ...LONG_TIMEOUTS });
    const tried = client.tcc((tcc) =>
      tcc.callBranch({ try: service.url, confirm: '', cancel: '' }),
    );
    await expect(tried).rejects.toMatchObject({ code: 'BRANCH' });
    expect(dtm.routes.slice(2)).toEqual(['abort', 'query']);
  });
});
