// Finds out which libraries a submit passes through.

import { once } from 'node:events';
import { connect, type IncomingHttpHeaders } from 'node:http2';
import { startGrpcPort } from '../../support/grpc-port.ts';
import { testApi } from './fakes.ts';

export async function librariesThatServe(flags: Record<string, string>): Promise<string[]> {
  const libraries: string[] = [];
  const { api } = testApi({ flags });
  api.app.addHook('onRequest', (_request, _reply, next) => {
    libraries.push('Fastify');
    next();
  });
  const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
  await (await fetch(`http://127.0.0.1:${port}/api/dtmsvr/submit`, { method: 'POST' })).text();
  await api.close();
  const session = connect(`http://127.0.0.1:${(await startGrpcPort(flags)).port}`);
  const head = { ':method': 'POST', ':path': '/dtmgimp.Dtm/Submit' };
  const stream = session.request({ ...head, 'content-type': 'application/grpc' });
  const [headers] = (await once(stream.end(Buffer.alloc(5)), 'response')) as [IncomingHttpHeaders];
  session.destroy();
  // Only node:http2 sends it.
  return headers.date === undefined ? libraries : [...libraries, 'grpc-js'];
}
