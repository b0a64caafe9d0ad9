// A call of a handler, as the cluster would make it.

import type { App, Route } from './app.ts';
import { exchange, type Request, type Response } from './http.ts';

export interface BranchIds {
  readonly gid: string;
  readonly trans_type?: string;
  readonly branch_id?: string;
  readonly op?: string;
  readonly barrier_ids?: string;
  readonly barrier_pivot?: '1';
  readonly barrier_reused?: '1';
}

export function branchRequest(app: App, route: Route, ids: BranchIds, text = '{}'): Request {
  const query = new URLSearchParams({ trans_type: 'saga', branch_id: '01', op: 'action', ...ids });
  return {
    method: 'POST',
    target: `${app.path(route)}?${query.toString()}`,
    headers: { 'content-type': 'application/json' },
    text,
  };
}

export function callBranch(
  app: App,
  route: Route,
  ids: BranchIds,
  text?: string,
): Promise<Response> {
  return exchange(app.origin, branchRequest(app, route, ids, text));
}
