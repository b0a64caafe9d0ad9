// The operator's API: a route for every endpoint of the contract.

import { ENDPOINTS, type EndpointName } from '../../../contract/index.ts';
import { errorAnswer, valueAnswer } from '../answer.ts';
import type { Method, Route } from '../route.ts';
import { auditHandlers } from './audit.ts';
import { ApiError, Call, type Handlers, type V1Parts } from './call.ts';
import { checkedInput } from './input.ts';
import { settingsHandlers } from './settings.ts';

export type { V1Parts } from './call.ts';

export function v1Routes(parts: V1Parts): readonly Route[] {
  const handlers: Handlers = {
    ...auditHandlers,
    ...settingsHandlers,
  };
  return (Object.keys(ENDPOINTS) as EndpointName[]).map((name) => {
    const [method, path] = name.split(' ') as [Method, string];
    const handle: (input: never, call: Call) => unknown = handlers[name];
    return {
      method,
      path: path.replace(/\{\w+\}/, ':segment'),
      api: path.split('/')[2] ?? '',
      // Operators are needed most when a node is overloaded.
      lane: 'progress',
      standalone: false,
      isLocalOnly: true,
      handle: async (request) => {
        try {
          const input = checkedInput(name, ENDPOINTS[name], request);
          return valueAnswer(await handle(input as never, new Call(parts, request)));
        } catch (error) {
          if (error instanceof ApiError) return errorAnswer(error.code, error.message, error);
          throw error;
        }
      },
    };
  });
}
