// A serverless host on loopback: a gateway in front of a process that runs only during requests.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { freePort } from '../../support/free-ports.ts';

export interface Deployment {
  /** Arguments of Node. The program listens on PORT, and then prints "Ready". */
  readonly args: readonly string[];
  /** What an instance gets once it has responded, or its caller has left. */
  readonly signal: 'SIGSTOP' | 'SIGKILL';
}

interface Instance {
  readonly child: ChildProcess;
  readonly port: number;
  readonly deployment: Deployment;
}

/** Returns its URL. It closes with the test. */
export async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** As on AWS Lambda, an instance serves one request at a time. */
export async function serverlessHost(cwd: string, first: Deployment, env: NodeJS.ProcessEnv) {
  let deployment = first;
  let frozen: Instance[] = [];
  const children: ChildProcess[] = [];
  onTestFinished(() => {
    for (const child of children) child.kill('SIGKILL');
  });

  async function coldStart(): Promise<Instance> {
    const port = await freePort();
    const child = spawn(process.execPath, deployment.args, {
      cwd,
      env: { ...env, PORT: String(port), SELF: url },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    children.push(child);
    const instance = { child, port, deployment };
    return new Promise((resolve, reject) => {
      child.on('exit', () => reject(new Error('the program has ended')));
      child.stdout.on('data', (text) => String(text).includes('Ready') && resolve(instance));
    });
  }

  async function invoke(...[incoming, outgoing]: Parameters<RequestListener>): Promise<void> {
    const left = new AbortController();
    outgoing.on('close', () => left.abort());
    const body = await buffer(incoming);
    const instance = frozen.pop() ?? (await coldStart());
    const { method, url: path, headers } = incoming;
    const target = { host: '127.0.0.1', port: instance.port, agent: false, signal: left.signal };
    instance.child.kill('SIGCONT');
    let received: IncomingMessage;
    let response: Buffer;
    try {
      const sent = request({ ...target, method, path, headers }).end(body);
      [received] = (await once(sent, 'response')) as [IncomingMessage];
      response = await buffer(received);
    } finally {
      instance.child.kill(instance.deployment.signal);
      if (instance.deployment === deployment && deployment.signal === 'SIGSTOP')
        frozen.push(instance);
    }
    outgoing.writeHead(received.statusCode!, received.headers).end(response);
  }

  const url: string = await listen((incoming, outgoing) => {
    invoke(incoming, outgoing).catch(() => outgoing.writeHead(502).end());
  });
  return {
    url,
    deploy(next: Deployment): void {
      deployment = next;
      frozen = [];
    },
  };
}
