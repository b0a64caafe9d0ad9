// Every field of every route, as large, as deep and as numerous as the limits allow, and beyond.

import { type Attack, type Fields, inParallel } from '../lib/attack.ts';
import type { HostileCase } from '../lib/hostile-case.ts';
import { list, nested, numbersUpTo, repeated } from '../lib/shapes.ts';

const MB = 1_000_000;

/** Values as JSON text. Each goes into every field, whatever type that has. */
const VALUES: Readonly<Record<string, () => string>> = {
  'a text of 3.9 MB': () => `"${repeated('x', 3.9 * MB)}"`,
  'a text of 7.9 MB': () => `"${repeated('x', 7.9 * MB)}"`,
  '650,000 escaped characters': () => `"${'\\u003b'.repeat(650_000)}"`,
  'a list of 19,000 texts': () => `[${list(19_000, () => '"x"').join(',')}]`,
  'a list of 500,000 numbers': () => `[${numbersUpTo(500_000)}]`,
  'an object of 9,000 keys': () => keys(9_000),
  'an object of 300,000 keys': () => keys(300_000),
  'lists nested 50 deep': () => nested(50),
  'lists nested 2,000,000 deep': () => nested(2 * MB),
  'a number of 1,000,000 digits': () => '9'.repeat(MB),
};

function keys(count: number): string {
  return `{${list(count, (key) => `"k${key}":"x"`).join(',')}}`;
}

const TRANSACTION_FIELDS = [
  'gid',
  'trans_type',
  'steps',
  'payloads',
  'query_prepared',
  'wait_result',
  'timeout_to_fail',
  'request_timeout',
  'retry_interval',
  'retry_limit',
  'retry_count',
  'branch_headers',
  'concurrent',
  'custom_data',
  'protocol',
  'rollback_reason',
  'req_extra',
];
const BRANCH_FIELDS = [
  'gid',
  'trans_type',
  'branch_id',
  'data',
  'confirm',
  'cancel',
  'url',
  'op',
  'status',
];
const TYPES = ['saga', 'tcc', 'xa', 'msg', 'workflow'];
const TRANSACTION_ROUTES = [
  'submit',
  'prepare',
  'prepareWorkflow',
  'abort',
  'forceStop',
  'resetNextCronTime',
];

interface FieldRequest {
  readonly route: string;
  readonly type: string;
  readonly field: string;
  readonly value: string;
}

/** Each field with each value; routes and types take turns, so that a short run meets all of them. */
function transactionRequests(): readonly FieldRequest[] {
  const pairs = TRANSACTION_FIELDS.flatMap((field) =>
    Object.keys(VALUES).map((value) => ({ field, value })),
  );
  return pairs.map((pair, index) => ({
    ...pair,
    // Half of them are submits: that is where most fields mean something.
    route: index % 2 === 0 ? 'submit' : (TRANSACTION_ROUTES[index % 6] ?? 'submit'),
    type: TYPES[(index * 3) % TYPES.length] ?? 'saga',
  }));
}

function everyTransactionRequest(): readonly FieldRequest[] {
  return TRANSACTION_ROUTES.flatMap((route) =>
    TYPES.flatMap((type) =>
      TRANSACTION_FIELDS.flatMap((field) =>
        Object.keys(VALUES).map((value) => ({ route, type, field, value })),
      ),
    ),
  );
}

function branchRequests(): readonly FieldRequest[] {
  return BRANCH_FIELDS.flatMap((field, index) =>
    Object.keys(VALUES).map((value) => ({
      route: 'registerBranch',
      type: ['tcc', 'xa', 'workflow'][index % 3] ?? 'tcc',
      field,
      value,
    })),
  );
}

/** A body that would be accepted but for the one field. */
function bodyWith(attack: Attack, { route, type, field, value }: FieldRequest): string {
  const body =
    route === 'registerBranch' ? branchBody(attack, type) : transactionBody(attack, type);
  const others = Object.entries(body).filter(([name]) => name !== field);
  return `{"${field}":${VALUES[value]?.() ?? ''},${JSON.stringify(Object.fromEntries(others)).slice(1)}`;
}

function transactionBody(attack: Attack, type: string): Fields {
  return {
    gid: attack.gid(),
    trans_type: type,
    steps: [{ action: '', compensate: '' }],
    payloads: ['{}'],
    query_prepared: type === 'workflow' || type === 'msg' ? 'http://127.0.0.1:9/check' : '',
    req_extra: { status: 'succeed' },
  };
}

function branchBody(attack: Attack, type: string): Fields {
  return {
    gid: attack.gid(),
    trans_type: type,
    branch_id: '01',
    data: '{}',
    ...(type === 'tcc' ? { confirm: 'http://127.0.0.1:9/c', cancel: 'http://127.0.0.1:9/c' } : {}),
    ...(type === 'xa' ? { url: 'http://127.0.0.1:9/x' } : {}),
    ...(type === 'workflow' ? { op: 'action', status: 'succeed' } : {}),
  };
}

function sendAll(attack: Attack, requests: readonly FieldRequest[]): Promise<void> {
  return inParallel(requests, 4, (one) =>
    attack.post(one.route, bodyWith(attack, one), { what: shown(one) }),
  );
}

function shown({ route, type, field, value }: FieldRequest): string {
  return `${route} of type ${type} whose ${field} is ${value}`;
}

const COUNT = Object.keys(VALUES).length;

export const FIELDS: readonly HostileCase[] = [
  {
    name: 'fields-of-transactions',
    sends: `each field of a transaction with ${COUNT} values: up to 7.9 MB long, 500,000 numerous, 2,000,000 deep`,
    secondsMax: 40,
    attack: (attack) => sendAll(attack, transactionRequests()),
  },
  {
    name: 'fields-of-branches',
    sends: 'the same for each field of registerBranch',
    secondsMax: 30,
    attack: (attack) => sendAll(attack, branchRequests()),
  },
  {
    name: 'fields-over-json-rpc',
    sends: 'the same over JSON-RPC, for transactions and branches',
    secondsMax: 30,
    attack: (attack) => {
      const requests = [...transactionRequests(), ...branchRequests()].filter(
        ({ route }, index) => JSON_RPC_METHODS.has(route) && index % 3 === 0,
      );
      return inParallel(requests, 4, (one) =>
        attack.jsonRpcText(one.route, bodyWith(attack, one), { what: shown(one) }),
      );
    },
  },
  {
    name: 'fields-over-grpc',
    sends:
      'each field of each gRPC message with 3.9 MB of text, 400,000 items, or JSON that is deep',
    secondsMax: 30,
    attack: (attack) =>
      inParallel(grpcRequests(attack), 4, ({ method, message, what }) =>
        attack.grpcMessage(method, message, { what }),
      ),
  },
  {
    name: 'fields-of-queries',
    sends: 'each parameter of each route that is asked by GET, as long as the headers may be',
    attack: (attack) =>
      inParallel(QUERIES, 8, (query) =>
        inParallel(['x', '9', '%00', '%F0%9F%92%A9', ';'], 5, (text) =>
          attack.get(`${query}${text.repeat(Math.floor(15_000 / text.length))}`),
        ),
      ),
  },
  {
    name: 'all-fields-of-all-routes',
    sends: 'every type and route with every value in every field',
    needsQuietMachine: true,
    secondsMax: 900,
    attack: (attack) => sendAll(attack, everyTransactionRequest()),
  },
];

const JSON_RPC_METHODS = new Set(['prepare', 'submit', 'abort', 'registerBranch']);

const QUERIES = [
  'query?gid=',
  'all?gid=',
  'all?position=',
  'all?status=',
  'all?transType=',
  'all?createTimeStart=',
  'all?createTimeEnd=',
  'all?limit=',
  'resetCronTime?timeout=1000000&limit=',
  'resetCronTime?limit=1&timeout=',
  'subscribe?topic=t&url=http://127.0.0.1:9/&remark=',
  'subscribe?url=http://127.0.0.1:9/&topic=',
  'subscribe?topic=t&url=http://127.0.0.1:9/',
  'unsubscribe?topic=t&url=',
  'unsubscribe?url=http://127.0.0.1:9/&topic=',
  'queryKV?cat=',
  'queryKV?cat=topics&key=',
  'scanKV?cat=topics&position=',
  'scanKV?cat=topics&limit=',
  'newGid?',
  'nowhere/',
];

interface GrpcRequest {
  readonly method: string;
  readonly message: Fields;
  readonly what: string;
}

function grpcRequests(attack: Attack): readonly GrpcRequest[] {
  const text = repeated('x', 3.9 * MB);
  const many = Object.fromEntries(list(100_000, (key) => [`k${key}`, 'x']));
  const deep = nested(MB);
  const steps = `[${list(100_000, () => '{"action":""}').join(',')}]`;
  const submits: readonly Fields[] = [
    { Gid: text },
    { TransType: text },
    { CustomedData: text },
    { CustomedData: deep },
    { CustomedData: `{"orders":{"0":[${numbersUpTo(500_000)}]}}` },
    { BinPayloads: [Buffer.from(text)] },
    { BinPayloads: list(400_000, () => Buffer.alloc(0)) },
    { QueryPrepared: text },
    { Steps: text },
    { Steps: deep },
    { Steps: steps },
    { ReqExtra: many },
    { ReqExtra: { status: text } },
    { RollbackReason: text },
    { TransOptions: { BranchHeaders: many } },
    { TransOptions: { BranchHeaders: { header: text } } },
  ];
  const branches: readonly Fields[] = [
    { Gid: text },
    { TransType: text },
    { BranchID: text },
    { Op: text },
    { Data: many },
    { Data: { confirm: text } },
    { BusiPayload: Buffer.from(text) },
  ];
  const topics: readonly Fields[] = [{ Topic: text }, { URL: text }, { Remark: text }];
  const named = (method: string, base: () => Fields, messages: readonly Fields[]) =>
    messages.map((message) => ({
      method,
      message: { ...base(), ...message },
      what: `${method} with ${Object.keys(message).join()}`,
    }));
  const transaction = (): Fields => ({
    Gid: attack.gid(),
    TransType: 'saga',
    Steps: '[{"action":""}]',
    BinPayloads: [Buffer.from('{}')],
  });
  const branch = (): Fields => ({ Gid: attack.gid(), TransType: 'tcc', BranchID: '01' });
  const topic = (): Fields => ({ Topic: 't', URL: 'http://127.0.0.1:9/', Remark: '' });
  return [
    ...['Submit', 'Prepare', 'Abort', 'PrepareWorkflow'].flatMap((method) =>
      named(method, transaction, submits),
    ),
    ...named('RegisterBranch', branch, branches),
    ...['Subscribe', 'Unsubscribe', 'DeleteTopic'].flatMap((method) =>
      named(method, topic, topics),
    ),
  ];
}
