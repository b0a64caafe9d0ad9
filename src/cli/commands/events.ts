// assent events: follows the event stream, and resumes it on another node after a failure.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import { integer, optional } from '../parameters.ts';
import type { Session } from '../session.ts';
import { timeText } from '../text.ts';
import { leaderText } from './members.ts';

type ClusterEvent = ResponseOf<'GET /v1/events'>;

/** This timeout is far longer than a node's heartbeat interval. */
const IDLE_TIMEOUT_MS = 30_000;
const RECONNECT_MS = 500;

/** Parses server-sent events. A node puts each event's data on one line. */
async function* eventsIn(chunks: AsyncIterable<Buffer>): AsyncGenerator<ClusterEvent> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('data:')) yield JSON.parse(line.slice('data:'.length)) as ClusterEvent;
    }
  }
}

/** Once the first connection has succeeded, the stream reconnects after any outage. */
async function* follow(from: number | undefined, session: Session): AsyncGenerator<ClusterEvent> {
  let after = from;
  let state: 'new' | 'following' | 'lost' = 'new';
  for (;;) {
    try {
      const { chunks } = await session.cluster.open('/v1/events', { after }, IDLE_TIMEOUT_MS);
      state = 'following';
      for await (const event of eventsIn(chunks)) {
        after = event.index;
        if (event.kind !== 'heartbeat') yield event;
      }
    } catch (error) {
      if (state === 'new' || !(error instanceof Failure && error.isTransient)) throw error;
    }
    const isRunning = await session.cluster.pause(RECONNECT_MS);
    if (isRunning && state === 'following')
      session.note('The stream was interrupted. Reconnecting.');
    state = 'lost';
  }
}

export const EVENTS_COMMAND = command({
  name: 'events',
  summary: 'Stream cluster events until you press Ctrl-C.',
  details: 'With --json, each event is one line.',
  example: '--limit 1',
  options: {
    after: optional(integer('Start after this Raft index, instead of now.', 0)),
    limit: optional(integer('Exit after this many events.')),
  },
  prints: ['GET /v1/events'],
  async *run({ after, limit }, session) {
    let count = 0;
    for await (const event of follow(after, session)) {
      yield event;
      count += 1;
      if (count === limit) return;
    }
  },
  show(event, view) {
    const head = view.colors.dim(
      `${timeText(event.kind === 'change' ? event.timeMs : view.nowMs)}  ${event.index}`,
    );
    if (event.kind === 'cluster')
      return `${head}  ${leaderText(event.leaderId)} The term is ${event.term}. Voters: ${event.voters.join(', ')}.`;
    if (event.kind !== 'change')
      return `${head}  ${view.colors.yellow('Some events were missed.')}`;
    return [
      event.transactions.map(
        ({ gid, status }) => `${head}  ${gid}: ${view.state(status ?? 'deleted')}`,
      ),
      event.collections.length > 0 && `${head}  Changed: ${event.collections.join(', ')}.`,
    ];
  },
});
