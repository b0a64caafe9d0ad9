// Every pattern through gRPC and through HTTP, on every node: the same transaction gets the same answers,
// makes the same calls of its participants, and leaves the same stored rows. Numbers are those of
// docs/internals/protocol.md.

import { status as Status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createClient, FailureError, serveBranch } from '../../../../src/client/index.ts';
import { grpcCallOf } from '../../../support/dtm-grpc.ts';
import { until } from '../../../support/local-cluster.ts';
import { freshGid } from '../lib/client.ts';
import { threeNodes } from '../lib/fixture.ts';
import { GrpcClient } from '../lib/grpc-client.ts';
import {
  type Answer,
  type Ask,
  type Body,
  busi,
  MESSAGES,
  REFUSALS,
  runParticipant,
  SAGAS,
  type Scenario,
  TWO_PHASES,
  WORKFLOWS,
} from '../lib/parity-scenarios.ts';

const on = threeNodes();
let grpc: GrpcClient;

runParticipant();
beforeAll(() => {
  grpc = new GrpcClient(on.cluster);
});
afterAll(() => grpc.close());

const HTTP_KINDS = new Map([
  [200, 'success'],
  [409, 'failure'],
  [425, 'ongoing'],
  [500, 'error'],
]);
const GRPC_KINDS = new Map<number, string>([
  [Status.OK, 'success'],
  [Status.ABORTED, 'failure'],
  [Status.FAILED_PRECONDITION, 'ongoing'],
  [Status.INTERNAL, 'error'],
  [Status.UNKNOWN, 'error'],
]);

function byHttp(nodeId: number): Ask {
  return async (route, body) => {
    const { status, json } = await on.client.post(route, { protocol: 'grpc', ...body }, nodeId);
    const kind = HTTP_KINDS.get(status) ?? `status ${status}`;
    const message = typeof json['message'] === 'string' ? json['message'] : '';
    return route === 'prepareWorkflow' ? [kind, message, workflowOf(json)] : [kind, message];
  };
}

function byGrpc(nodeId: number): Ask {
  return async (route, body) => {
    const { method, message: request } = grpcCallOf(route, body);
    const { code, message: text, reply } = await grpc.call(method, request, { nodeId });
    // HTTP has a key of its own for the reason that gRPC puts beside dtm's words.
    const message = text.replace(/(?<=FAILURE) \(.*\)$|^.* (?=ONGOING$)/, '');
    const kind = GRPC_KINDS.get(code) ?? `code ${code}`;
    return route === 'prepareWorkflow' ? [kind, message, workflowOf(reply)] : [kind, message];
  };
}

/** What both protocols say of a workflow, in the words of neither. */
function workflowOf(reply: Body): unknown {
  const field = (view: unknown, ...names: readonly string[]): unknown =>
    names.map((name) => (view as Body)[name]).find((value) => value !== undefined) ?? '';
  const transaction = field(reply, 'transaction', 'Transaction');
  const progresses = field(reply, 'progresses', 'Progresses') as readonly unknown[];
  const base64 = (data: unknown): unknown =>
    Buffer.isBuffer(data) ? data.toString('base64') : data;
  return {
    transaction: [
      field(transaction, 'gid', 'Gid'),
      field(transaction, 'status', 'Status'),
      field(transaction, 'rollback_reason', 'RollbackReason'),
      field(transaction, 'result', 'Result'),
    ],
    progresses: progresses.map((progress) => [
      field(progress, 'branch_id', 'BranchID'),
      field(progress, 'op', 'Op'),
      field(progress, 'status', 'Status'),
      base64(field(progress, 'bin_data', 'BinData')),
    ]),
  };
}

/** Without what differs between any two transactions. */
function normalised(value: unknown, gid: string): unknown {
  const text = JSON.stringify(value)
    .replaceAll(gid, 'GID')
    .replaceAll(/127\.0\.0\.1:\d+\/busi\.Busi/g, 'BUSI')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)/g, 'TIME');
  return JSON.parse(text) as unknown;
}

async function observe(scenario: Scenario, ask: Ask, nodeId: number): Promise<unknown> {
  const gid = freshGid('parity');
  scenario.script?.(gid);
  const answers = await scenario.run(ask, gid);
  const { status } = scenario;
  const view =
    status === undefined
      ? await on.client.query(gid, nodeId)
      : await until(`${gid} is ${status}`, 30_000, async () => {
          const found = await on.client.query(gid, nodeId);
          return found.transaction?.status === status ? found : undefined;
        });
  const requests = busi.callsOf(gid).map(({ name, type, path, message, metadata }) => ({
    name,
    type,
    path,
    message: message.toString('base64'),
    metadata: Object.fromEntries(
      Object.entries(metadata.getMap()).filter(([key]) => key !== 'user-agent'),
    ),
  }));
  return normalised({ answers, view, calls: busi.order(gid), requests }, gid);
}

describe.each([
  ['saga', SAGAS],
  ['tcc and xa', TWO_PHASES],
  ['msg', MESSAGES],
  ['workflow', WORKFLOWS],
  ['what is refused', REFUSALS],
] as const)('%s', (_name, scenarios) => {
  const named = scenarios.map((s) => [s.name, s] as const);
  it.concurrent.each(named)('%s: the same by gRPC and HTTP, on every node', async (_case, s) => {
    const runs = on.cluster.nodes.flatMap(({ id }) =>
      [byGrpc, byHttp].map((by) => observe(s, by(id), id)),
    );
    const [first, ...others] = (await Promise.all(runs)) as {
      answers: Answer[];
      view: { transaction: Body | null; branches: Body[] };
      calls: string[];
      requests: { message: string; metadata: object }[];
    }[];
    expect(first?.calls).toEqual(s.calls);
    for (const { metadata } of first?.requests ?? [])
      expect(metadata).toHaveProperty('assent-cluster-id', expect.stringMatching(/^\w/));
    if (s.messages !== undefined) {
      const messages = first?.requests.map(({ message }) => Buffer.from(message, 'base64'));
      expect(messages?.map(String)).toEqual(s.messages);
    }
    expect(first?.view.transaction?.['status']).toBe(s.status);
    expect(first?.view.branches.map(({ status }) => status)).toEqual(s.branches);
    expect(first?.answers).toEqual(
      s.answers.map(([kind, text, ...value]): unknown => [
        kind,
        kind === 'error' ? (expect.stringContaining(text) as string) : text,
        ...value,
      ]),
    );
    for (const other of others) expect(other).toEqual(first);
  });
});

describe.each(['none', 'unknown'])('both protocols state the outcome %s', (outcome) => {
  async function stated(route: string, body: Body) {
    const { json, headers } = await on.client.post(route, body);
    const { method, message } = grpcCallOf(route, body);
    const { metadata } = await grpc.call(method, message);
    const trailers = ['assent-subcode', 'assent-outcome'].map((name) => metadata.get(name)[0]);
    expect(trailers).toEqual([json['code'], json['outcome'] ?? headers.get('assent-outcome')]);
    const isUncompensated = json['code'] === undefined && outcome === 'unknown';
    expect(metadata.get('assent-remains')).toEqual(isUncompensated ? ['uncompensated'] : []);
    return trailers;
  }

  it('of a TCC', async () => {
    const tcc = { gid: freshGid(), trans_type: 'tcc' };
    const cancel = outcome === 'none' ? on.participant.url(tcc.gid) : '';
    await on.client.post('prepare', { ...tcc, wait_result: true });
    await on.client.post('registerBranch', { ...tcc, branch_id: '01', confirm: '', cancel });
    expect(await stated('abort', tcc)).toEqual([undefined, outcome]);
    for (const route of ['prepare', 'submit'])
      expect(await stated(route, tcc)).toEqual(['STATUS_FAILED', outcome]);
  });

  it("of dtm's workflow", async () => {
    const workflow = { gid: freshGid(), trans_type: 'workflow' };
    await on.client.post('prepareWorkflow', workflow);
    for (const op of outcome === 'none' ? ['action', 'rollback'] : ['action'])
      await on.client.post('registerBranch', {
        ...workflow,
        branch_id: '01',
        op,
        status: 'succeed',
      });
    const end = { ...workflow, req_extra: { status: 'failed' } };
    expect(await stated('submit', end)).toEqual([undefined, outcome]);
  });
});

it('over gRPC, the rethrown failure of a TCC whose try only reads refuses a call', async () => {
  const client = createClient({ endpoints: [on.cluster.node(1).grpcAddress], protocol: 'grpc' });
  onTestFinished(() => client.close());
  const gid = freshGid();
  const handler = () =>
    client.tcc(
      async () => {
        await on.client.post('registerBranch', {
          gid,
          trans_type: 'tcc',
          branch_id: '01',
          confirm: '',
          cancel: '',
        });
        throw new FailureError('sold out');
      },
      { gid },
    );
  const query = { gid: freshGid(), trans_type: 'saga', branch_id: '01', op: 'action' };
  expect(await serveBranch(query, handler)).toMatchObject({ status: 409 });
});
