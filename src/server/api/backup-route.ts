// GET /v1/backup (docs/operations/backup.md). It is no `Route`, because its answer does not fit into memory.
//
// Owns: sending a backup no faster than it is read, and letting go of it whatever becomes of the client.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import type { FastifyInstance, FastifyReply } from 'fastify';
import type { Backup, Rescue } from '../../engine/index.ts';
import type { Logger } from '../../raft/index.ts';
import type { Connections } from '../listening.ts';
import { type Answer, errorAnswer } from './answer.ts';
import { type Exchange, RoutedExchange } from './exchange.ts';
import { refusalOfStranger } from './local-only.ts';
import { Pacing } from './pacing.ts';

interface Server {
  /** Undefined until the engine is open. */
  readonly rescue: () => Rescue | undefined;
  readonly logger: Logger;
  readonly connections: Connections<IncomingMessage>;
  readonly send: (exchange: Exchange, answer: Answer) => void;
}

const PROGRESS_MS = 5_000;

export function registerBackupRoute(app: FastifyInstance, server: Server): void {
  app.get('/v1/backup', (request, reply) => {
    const { socket } = request.raw;
    server.connections.inTurn(socket, request.raw, () => {
      serve(reply, server).then(
        (refusal) => {
          if (refusal !== undefined) server.send(new RoutedExchange(request, reply), refusal);
        },
        (error: unknown) => {
          server.logger.warn({ error: String(error) }, 'a backup was broken off');
          // So nobody takes a part for the whole.
          socket.destroy();
        },
      );
    });
  });
}

/** Returns the refusal, if there is one. */
async function serve(reply: FastifyReply, server: Server): Promise<Answer | undefined> {
  const refusal = refusalOfStranger(reply.request.raw);
  if (refusal !== undefined) return refusal;
  const begun = await server.rescue()?.backup();
  if (begun === undefined) return errorAnswer('STARTING', 'the node is starting');
  if (begun.kind === 'refused') return errorAnswer(begun.code, begun.message, begun);
  try {
    void reply.hijack();
    if (!reply.request.raw.socket.destroyed) await stream(begun.value, reply.raw, server);
  } finally {
    await begun.value.close();
  }
  return undefined;
}

async function stream(
  { index, pieces }: Backup,
  response: ServerResponse,
  { connections, logger }: Server,
): Promise<void> {
  let bytes = 0;
  async function* paced(): AsyncGenerator<Uint8Array, void> {
    const pacing = new Pacing();
    for await (const piece of pieces) {
      yield piece;
      bytes += piece.length;
      connections.pieceTaken(response.req.socket);
      await pacing.breathe();
    }
  }
  response.writeHead(200, {
    'content-type': 'application/octet-stream',
    'cache-control': 'no-store',
    'assent-backup-index': String(index),
  });
  const progress = setInterval(
    () => logger.info({ index, bytes }, 'a backup is being sent'),
    PROGRESS_MS,
  );
  await pipeline(paced(), response).finally(() => clearInterval(progress));
  logger.info({ index, bytes }, 'a backup was sent');
}
