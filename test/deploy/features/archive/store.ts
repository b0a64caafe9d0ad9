// A real MinIO with one bucket, behind a proxy at which a test can do harm.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { AwsClient } from 'aws4fetch';
import { textsOf } from '../../../../src/features/archive/s3-xml.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { until } from '../../../support/local-cluster.ts';
import { tool } from '../../tools.ts';

/** `swallow`: the request never arrives. `mute`: it is carried out, but never answered. */
type Harm = 'refuse' | 'noConditions' | 'failWith200' | 'corrupt' | 'swallow' | 'mute';

const KEY = { accessKeyId: 'tester', secretAccessKey: 'not/a+real=secret' };

export type Store = Awaited<ReturnType<typeof startStore>>;

export async function startStore() {
  const [port = 0, proxyPort = 0] = await freePorts(2);
  const folder = mkdtempSync(join(tmpdir(), 'assent-minio-'));
  const minio = spawn(
    tool('minio'),
    ['server', `${folder}/data`, '--address', `127.0.0.1:${port}`],
    {
      stdio: 'ignore',
      env: {
        HOME: folder,
        MINIO_ROOT_USER: KEY.accessKeyId,
        MINIO_ROOT_PASSWORD: KEY.secretAccessKey,
        MINIO_DOMAIN: 'store.test',
        MINIO_BROWSER: 'off',
        MINIO_UPDATE: 'off',
      },
    },
  );
  const exited = once(minio, 'exit');
  const client = new AwsClient({ ...KEY, service: 's3', retries: 0 });
  const ask = (path: string, method = 'GET') =>
    client.fetch(`http://127.0.0.1:${port}/bucket${path}`, { method });
  const found = async (query: string, name: string) =>
    textsOf(await (await ask(query)).text(), name);
  let rule: { pattern: RegExp; harm: Harm; done: (key: string) => void } | undefined;
  const proxy = createServer((request, response) => {
    const { method = '', url: path = '', headers } = request;
    const { harm, done } = rule?.pattern.test(`${method} ${path}`) === true ? rule : {};
    const tell = () => done?.(path.replace(/^\/bucket\/|\?.*/g, ''));
    const drop = () => response.destroy();
    buffer(request).then((body) => {
      if (harm !== 'mute') tell();
      if (harm === 'swallow') return;
      if (harm === 'refuse' || harm === 'failWith200') {
        response.writeHead(harm === 'refuse' ? 403 : 200).end('<Error><Code>Harmed</Code></Error>');
        return;
      }
      if (harm === 'noConditions' && 'if-none-match' in headers) {
        response.writeHead(400).end('<Error><Code>NotImplemented</Code></Error>');
        return;
      }
      if (harm === 'corrupt') body.reverse();
      forward({ host: '127.0.0.1', port, method, path, headers }, (answer) => {
        if (harm === 'mute') answer.resume().on('end', tell);
        // `pipeline` throws if the node has left already.
        else if (response.destroyed) answer.destroy();
        else
          pipeline(answer, response.writeHead(answer.statusCode!, answer.headers), () => undefined);
      })
        .on('error', drop)
        .end(body);
    }, drop);
  }).listen(proxyPort, '127.0.0.1');
  const stop = async () => {
    proxy.close().closeAllConnections();
    minio.kill('SIGKILL');
    await exited;
    rmSync(folder, { recursive: true, force: true });
  };
  await until(
    'MinIO has a bucket',
    90_000,
    async () => (await ask('', 'PUT')).ok || undefined,
  ).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return {
    settings: {
      's3.endpoint': `http://127.0.0.1:${proxyPort}`,
      's3.accessKeyId': KEY.accessKeyId,
      's3.secretAccessKey': KEY.secretAccessKey,
    },
    /** Harms the requests that fit from now on, and resolves to the key of the first. */
    harm: (pattern: RegExp, harm: Harm) =>
      new Promise<string>((done) => {
        rule = { pattern, harm, done };
      }),
    heal: () => {
      rule = undefined;
    },
    keys: (prefix: string) => found(`?list-type=2&prefix=${prefix}`, 'Key'),
    uploads: (key: string) => found(`?uploads&prefix=${key}`, 'UploadId'),
    read: async (key: string) => Buffer.from(await (await ask(`/${key}`)).arrayBuffer()),
    stop,
  };
}
