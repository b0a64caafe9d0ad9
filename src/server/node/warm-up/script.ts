// The requests of a rehearsal: a successful transaction of each type, as dtm's clients send it. Pure.

import type { TransactionType } from '../../../engine/transaction/index.ts';

export interface ScriptedRequest {
  readonly route: 'prepare' | 'submit' | 'registerBranch' | 'prepareWorkflow';
  /** As in dtm's HTTP API. */
  readonly body: ScriptedBody;
}

export interface ScriptedBody {
  readonly gid: string;
  readonly trans_type: TransactionType;
  readonly branch_id?: string;
  readonly payloads?: readonly string[];
  readonly [field: string]: unknown;
}

const BRANCH_IDS = ['01', '02'];
const PAYLOAD = '{"amount":30,"account":"a1"}';

/** `service`: the beginning of every URL. */
export function requestsOf(
  { gid, type, waits }: { gid: string; type: TransactionType; waits: boolean },
  service: string,
): readonly ScriptedRequest[] {
  const [forward, back] = [`${service}/Forward`, `${service}/Back`];
  const request = (route: ScriptedRequest['route'], fields: object): ScriptedRequest => ({
    route,
    body: { gid, trans_type: type, ...fields },
  });
  const registrations = (fields: object): readonly ScriptedRequest[] =>
    BRANCH_IDS.map((id) => request('registerBranch', { branch_id: id, ...fields }));
  const wait = waits ? { wait_result: true } : {};
  switch (type) {
    case 'saga': {
      const steps = BRANCH_IDS.map(() => ({ action: forward, compensate: back }));
      return [request('submit', { steps, payloads: [PAYLOAD, PAYLOAD], ...wait })];
    }
    case 'msg': {
      const fields = { steps: [{ action: forward }], payloads: [PAYLOAD], query_prepared: back };
      return [request('prepare', fields), request('submit', { ...fields, ...wait })];
    }
    case 'tcc':
    case 'xa': {
      const branch =
        type === 'xa' ? { url: forward } : { data: PAYLOAD, confirm: forward, cancel: back };
      return [request('prepare', {}), ...registrations(branch), request('submit', wait)];
    }
    case 'workflow':
      return [
        request('prepareWorkflow', {
          query_prepared: back,
          custom_data: '{"name":"a","data":null}',
        }),
        ...registrations({ op: 'action', status: 'succeed', data: PAYLOAD }),
        request('submit', { req_extra: { status: 'succeed', result: '', rollback_reason: '' } }),
      ];
  }
}
