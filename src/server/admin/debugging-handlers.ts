// Handles, on each node, the debugging requests that one cluster member fans out to all, itself
// included (debugging.ts).

import {
  type CheckedInputOf,
  ENDPOINTS,
  type EndpointName,
  type ResponseOf,
} from '../../contract/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type { ReportDeps } from './node-report.ts';

export type DebuggingName = Extract<EndpointName, `${string} /v1/${'log' | 'debug'}/${string}`>;
type LocalResponse<N extends DebuggingName> = {
  [M in DebuggingName]: ResponseOf<M>['nodes'][number]['answer'];
}[N];

export function handleDebugging(replica: LocalReplica, deps: ReportDeps): void {
  const { logger } = deps;
  const { levels, recent } = logger;

  function on<N extends DebuggingName>(
    name: N,
    respond: (
      input: CheckedInputOf<N>,
      actor: unknown,
    ) => LocalResponse<N> | Promise<LocalResponse<N>>,
  ): void {
    replica.rpc.handle(name, async ({ input, actor }) => {
      const { data } = ENDPOINTS[name].input.safeParse(input);
      if (data === undefined) return undefined;
      try {
        return { answer: await respond(data as CheckedInputOf<N>, actor) };
      } catch (error) {
        // A debugging request must never crash the node.
        logger.error({ error, type: name }, 'a request for debugging has failed');
        return { problem: 'it has failed, and its log says why' };
      }
    });
  }

  on('GET /v1/log/levels', () => levels.describe());
  on('POST /v1/log/levels', (input, actor) => {
    const to = input.modules.map(({ module, level }) => `${module}=${level}`).join() || 'debug';
    // Without a quorum nothing is audited, so this line is written at any log level.
    logger.write(
      'node',
      'info',
      { actor, to, gid: input.gid, durationMs: input.forMs },
      'an operator has changed the log level',
    );
    levels.setOverride(input);
    return levels.describe();
  });
  on('POST /v1/log/levels/reset', (_input, actor) => {
    logger.write(
      'node',
      'info',
      { actor, to: levels.configured },
      'an operator has reset the log level',
    );
    levels.reset();
    return levels.describe();
  });
  on('GET /v1/log/lines', (filter) => ({ lines: recent.last(filter) }));
  on('POST /v1/debug/reports', async ({ profileMs }, actor) => {
    logger.write(
      'node',
      'info',
      { actor, durationMs: profileMs },
      'an operator takes a debug bundle',
    );
    const { nodeReport } = await import('./node-report.ts');
    return nodeReport(replica, deps, profileMs);
  });
}
