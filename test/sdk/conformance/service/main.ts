// The test service of the TypeScript client.

import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import express from 'express';
import type { CommandResponse, Deployment } from '../language.ts';
import { App } from './app.ts';
import { problemOf } from './problem.ts';

const apps = new Map<string, App>();

async function execute(id: string, command: string, given: unknown): Promise<unknown> {
  const app = apps.get(id);
  if (command !== 'deploy' && command !== 'close')
    return app!.commands[command as keyof App['commands']](given as never);
  await app?.close();
  if (command === 'deploy') apps.set(id, new App(given as Deployment));
  else apps.delete(id);
  return undefined;
}

const server = express()
  .post('/commands/:app/:command', async (request, response) => {
    const { app, command } = request.params;
    const body = await execute(app, command, await json(request)).then(
      (value): CommandResponse => ({ value }),
      (error: unknown) => ({ problem: problemOf(error) }),
    );
    response.json(body);
  })
  .use('/apps/:app', (request, response, next) => {
    const app = apps.get(request.params.app);
    if (app === undefined) next();
    else app.routes[0](request, response, next);
  })
  .listen(0, '127.0.0.1', () => console.log(`listening ${(server.address() as AddressInfo).port}`));

process.stdin.on('end', () => process.exit()).resume();
