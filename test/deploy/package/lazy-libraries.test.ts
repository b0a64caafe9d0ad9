// The libraries that are loaded only when they are used, in the archive, where no node_modules could
// stand in for what a bundle lacks. Every service, the metadata service too, is one mock on loopback.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePortFlags, packedArchive, run, start } from './installation.ts';

const directory = mkdtempSync(join(tmpdir(), 'assent-lazy-'));
const bin = join(directory, 'bin');
const requests: string[] = [];
const EXPIRATION = '2099-01-01T00:00:00Z';

function credentials(AccessKeyId: string): string {
  return JSON.stringify({ AccessKeyId, SecretAccessKey: 's', Token: 't', Expiration: EXPIRATION });
}

const RESPONSES: Readonly<Record<string, string>> = {
  '/latest/api/token': 'token',
  '/latest/meta-data/iam/security-credentials/': 'role',
  '/latest/meta-data/iam/security-credentials/role': credentials('instance'),
  '/container': credentials('container'),
  '/': `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
    <AccessKeyId>webIdentity</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
    <SessionToken>t</SessionToken><Expiration>${EXPIRATION}</Expiration>
    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
};
const mock = createServer((request, response) => {
  requests.push(`${request.url!} ${request.headers.authorization ?? ''}`);
  request.resume().on('end', () => response.end(RESPONSES[request.url!]));
});
let mockUrl: string;

beforeAll(async () => {
  await run('tar', ['-xzf', await packedArchive(directory), '--strip-components=1'], directory);
  await once(mock.listen(0, '127.0.0.1'), 'listening');
  mockUrl = `http://127.0.0.1:${(mock.address() as AddressInfo).port}`;
});
afterAll(() => {
  mock.close().closeAllConnections();
  rmSync(directory, { recursive: true });
});

async function devNode(settings: readonly string[], environment: NodeJS.ProcessEnv = {}) {
  const { flags, url } = await freePortFlags();
  const env = { PATH: '/usr/bin:/bin', HOME: directory, ASSENT_ENDPOINTS: url, ...environment };
  const command = [join(bin, 'assent-node'), '--dev', ...flags, ...settings];
  const greeting = await start(command, { cwd: directory, env }).says('Ctrl+C');
  const sh = (line: string) => run('sh', ['-ec', `PATH=./bin:$PATH; ${line}`], directory, env);
  return { greeting, sh };
}

it.each(['instance', 'container', 'webIdentity'])(
  'a scheduled backup goes to S3 with the credentials of %s',
  async (source) => {
    writeFileSync(join(directory, 'jwt'), 'a.b.c');
    const backup = ['--backup.destination=s3://bucket', '--backup.schedule=30 2 * * *'];
    await devNode([...backup, `--s3.credentials=${source}`], {
      AWS_REGION: 'eu-west-1',
      AWS_ENDPOINT_URL: mockUrl,
      AWS_ENDPOINT_URL_STS: mockUrl,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: mockUrl,
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${mockUrl}/container`,
      AWS_WEB_IDENTITY_TOKEN_FILE: 'jwt',
      AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/assent',
    });
    await expect.poll(() => requests.join()).toContain(`Credential=${source}/`);
  },
);

it('a backup is encrypted and read again', async () => {
  const { sh } = await devNode([]);
  await sh('assent backup save b --compress --recipients "$(assent backup keygen key)"');
  expect(await sh('assent-node data verify b --identity key')).toContain('is whole');
});

it('a trace reaches the collector', async () => {
  const environment = { OTEL_EXPORTER_OTLP_ENDPOINT: mockUrl, OTEL_TRACES_SAMPLER: 'always_on' };
  const { greeting, sh } = await devNode([], environment);
  await sh(/curl [^']*'[^']*'/.exec(greeting)![0]);
  await expect.poll(() => requests.join()).toContain('/v1/traces');
});
