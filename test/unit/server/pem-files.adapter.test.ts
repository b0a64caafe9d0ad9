// PM1: however a PEM file was saved, each reader gives OpenSSL the certificates that it has accepted.
// The judge is a real handshake. PROPERTY_SEED chooses the forms of the files.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, connect, createServer } from 'node:tls';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { credentialsOf } from '../../../src/cli/wire.ts';
import { sendOverNetwork } from '../../../src/client/coordinator/http-request.ts';
import { secureContextOf } from '../../../src/client/coordinator/identity.ts';
import { guardedRequest } from '../../../src/server/egress/index.ts';
import { readCredential } from '../../../src/server/participants/credentials/credential.ts';
import { optionsOf, SecretFiles } from '../../../src/server/tls/index.ts';
import { guardedCallers, policyWith, served } from '../../support/guarded-callers.ts';
import { REAL_CLOCK } from '../../support/real-clock.ts';
import { certificatesWith } from './fakes.ts';

const folder = mkdtempSync(join(tmpdir(), 'assent-pem-'));
const path = (name: string): string => join(folder, name);
const pem = (name: string): string => readFileSync(path(name), 'latin1');
const ROOTS = ['a', 'b', 'c'];

function issue(name: string, issuer?: string, isLeaf = false): void {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const signed = issuer ? ['-CA', `${issuer}.pem`, '-CAkey', `${issuer}.key`] : [];
  const extensions = isLeaf ? ['basicConstraints=CA:FALSE', 'subjectAltName=IP:127.0.0.1'] : [];
  const files = ['-keyout', `${name}.key`, '-out', `${name}.pem`];
  const added = extensions.flatMap((one) => ['-addext', one]);
  const all = ['req', '-x509', '-subj', `/CN=${name}`, ...key, ...signed, ...files, ...added];
  execFileSync('openssl', all, { cwd: folder, stdio: 'pipe' });
}

beforeAll(() => {
  for (const root of ROOTS) {
    issue(root);
    issue(`${root}-leaf`, root, true);
  }
  for (const issuing of ['issuing', 'sibling']) {
    issue(issuing, 'a');
    issue(`${issuing}-leaf`, issuing, true);
  }
});
afterAll(() => rmSync(folder, { recursive: true }));

const identityOf = (issuer: string) => ({
  cert: pem(`${issuer}-leaf.pem`) + pem(`${issuer}.pem`),
  key: pem(`${issuer}-leaf.key`),
});

const BLOCK_FORMS: Readonly<Record<string, (block: string) => string>> = {
  plain: (block) => block,
  'no final line end': (block) => block.trimEnd(),
  CRLF: (block) => block.replaceAll('\n', '\r\n'),
  BOM: (block) => `\ufeff${block}`,
  indented: (block) => block.replace(/^(?=.)/gm, '    '),
  'one line': (block) => block.replaceAll('\n', ' '),
  'blank lines': (block) => block.replaceAll('\n', '\n\n'),
  titled: (block) => `subject=CN = Zürich\n${block}`,
};

/** Saves blocks in one file, each in a form of its own. */
const savings = fc
  .record({
    forms: fc.array(fc.constantFrom(...Object.keys(BLOCK_FORMS)), { minLength: 3, maxLength: 3 }),
    encoding: fc.constantFrom<BufferEncoding>('utf8', 'utf8', 'utf8', 'utf16le'),
  })
  .map((saving) => ({
    ...saving,
    save(name: string, blocks: readonly string[]): string {
      const text = blocks.map((block, at) => BLOCK_FORMS[saving.forms[at] ?? '']?.(block)).join('');
      const mark = saving.encoding === 'utf16le' ? '\ufeff' : '';
      writeFileSync(path(name), mark + text, saving.encoding);
      return path(name);
    },
  }));

type Files = Readonly<Record<'ca' | 'cert' | 'key', string>>;

const READERS: Readonly<Record<string, (files: Files) => ConnectionOptions>> = {
  'the TLS files of a node': ({ ca, cert, key }) => {
    const { keyrings } = certificatesWith({
      'tls.certificatesFile': cert,
      'tls.privateKeyFile': key,
      'tls.clientAuthoritiesFile': ca,
    });
    return optionsOf(keyrings[0]!.material.pem);
  },
  "a target's credentials": ({ ca, cert, key }) => {
    const clientCertificate = { authoritiesFile: ca, certificatesFile: cert, privateKeyFile: key };
    const entry = { target: 'https://bank:443', pathPrefix: '/', tokens: ['*'], clientCertificate };
    const sources = { files: new SecretFiles(false), directory: folder, clock: REAL_CLOCK };
    return readCredential(entry, [], sources as never).identity!.tls;
  },
  'the CAs of outgoing calls': ({ ca }) => ({
    ...identityOf('issuing'),
    ca: policyWith({ 'egress.authoritiesFile': ca }).egress.trustedCas,
  }),
  'the CLI': (files) => credentialsOf(files as never, { environment: {} } as never).tls,
  'the SDK': ({ ca, cert, key }) => {
    // It takes text, so its caller decodes the file.
    const text = (file: string): string => {
      const bytes = readFileSync(file);
      return bytes.toString(bytes.includes(0) ? 'utf16le' : 'utf8');
    };
    return { secureContext: secureContextOf({ ca: text(ca), cert: text(cert), key: text(key) }) };
  },
};

/** A server with a certificate of `issuer`, which says whether it trusts its client's. */
async function serverOf(issuer: string, trust: ConnectionOptions = { ca: pem('a.pem') }) {
  const options = { ...trust, ...identityOf(issuer), requestCert: true, rejectUnauthorized: false };
  return served(
    createServer(options, (socket) =>
      socket.on('error', () => undefined).end(String(socket.authorized)),
    ),
  );
}

/** @throws unless the client trusts the server */
async function isClientTrusted(port: number, options: ConnectionOptions): Promise<boolean> {
  const socket = connect({ host: '127.0.0.1', port, ...options });
  const [answer] = (await once(socket, 'data').finally(() => socket.destroy())) as [Buffer];
  return String(answer) === 'true';
}

it.each(Object.entries(READERS))('%s: every CA and the whole chain are used', async (_, read) => {
  const servers = await Promise.all(ROOTS.map((root) => serverOf(root)));
  await fc.assert(
    fc.asyncProperty(savings, async (saving) => {
      const options = read({
        ca: saving.save(
          'saved-ca',
          ROOTS.map((root) => pem(`${root}.pem`)),
        ),
        cert: saving.save('saved-cert', [pem('issuing-leaf.pem'), pem('issuing.pem')]),
        key: saving.save('saved-key', [pem('issuing-leaf.key')]),
      });
      for (const { port } of servers) expect(await isClientTrusted(port, options)).toBe(true);
    }),
    { numRuns: 8, endOnFailure: true },
  );
});

it('a damaged CA of outgoing calls is reported, and those after it are trusted', async () => {
  writeFileSync(path('damaged'), pem('a.pem').replace(/\n.{64}/, '') + pem('b.pem'));
  const { egress, logger } = policyWith({ 'egress.authoritiesFile': path('damaged') });
  const { port } = await serverOf('b');
  expect(await isClientTrusted(port, { ...identityOf('a'), ca: egress.trustedCas })).toBe(true);
  expect(JSON.stringify(logger.records)).toContain('holds a damaged certificate');
});

it('the CLI rejects an empty --ca, with which it would trust the public CAs', () => {
  writeFileSync(path('empty'), '');
  expect(() => READERS['the CLI']?.({ ca: path('empty') } as Files)).toThrow(
    'holds no certificate',
  );
});

describe('an intermediate CA without its root', () => {
  const serviceOf = async (issuer: string): Promise<string> => {
    const server = createHttpsServer(identityOf(issuer), (_, response) => response.end('{}'));
    return `https://127.0.0.1:${(await served(server)).port}/pay`;
  };

  it('verifies the services that it has signed, and no others', async () => {
    const { call, egress } = await guardedCallers({
      'egress.authoritiesFile': path('issuing.pem'),
    });
    const [own, sibling] = [await serviceOf('issuing'), await serviceOf('sibling')];
    expect([await call(own), await call(sibling)]).toEqual(['success', 'tls']);
    expect(await guardedRequest(egress, new URL(own))).toMatchObject({ status: 200 });
    await expect(guardedRequest(egress, new URL(sibling))).rejects.toThrow('certificate');
  });

  it("verifies a service for a workflow's worker", async () => {
    const secureContext = secureContextOf(
      { ...identityOf('a'), ca: pem('issuing.pem') },
      'service',
    );
    const [own, sibling] = [await serverOf('issuing'), await serverOf('sibling')];
    expect(await isClientTrusted(own.port, { secureContext })).toBe(true);
    await expect(isClientTrusted(sibling.port, { secureContext })).rejects.toThrow('certificate');
  });

  it("verifies a service for a program's own calls, if SSL_CERT_FILE names it", async () => {
    const branch = { gid: 'g', transactionType: 'tcc', branchId: '01', op: 'try' };
    const send = (url: string) => sendOverNetwork({ method: 'POST', url, branch });
    const [own, sibling] = [await serviceOf('issuing'), await serviceOf('sibling')];
    vi.stubEnv('SSL_CERT_FILE', path('issuing.pem'));
    onTestFinished(() => void vi.unstubAllEnvs());
    expect([await send(own), await send(own)]).toMatchObject([{ status: 200 }, { status: 200 }]);
    await expect(send(sibling)).rejects.toThrow('certificate');
    await expect(sendOverNetwork({ method: 'POST', url: own })).rejects.toThrow('fetch failed');
  });

  it("leaves a call to the application's fetch, if SSL_CERT_FILE is not needed for it", async () => {
    const branch = { gid: 'g', transactionType: 'tcc', branchId: '01', op: 'try' };
    const url = await serviceOf('sibling');
    vi.stubEnv('SSL_CERT_FILE', path('issuing.pem'));
    vi.stubGlobal('fetch', async () => new Response('through the proxy'));
    onTestFinished(() => void vi.unstubAllEnvs().unstubAllGlobals());
    const { text } = await sendOverNetwork({ method: 'POST', url, branch });
    expect(text).toBe('through the proxy');
  });

  it('admits neither a client nor a peer', async () => {
    writeFileSync(path('chain'), identityOf('issuing').cert);
    const files = { ca: path('issuing.pem'), cert: path('chain'), key: path('issuing-leaf.key') };
    const { port } = await serverOf('a', READERS['the TLS files of a node']?.(files));
    expect(await isClientTrusted(port, { ...identityOf('issuing'), ca: pem('a.pem') })).toBe(false);
    const asPeer = {
      'peerTls.certificatesFile': files.cert,
      'peerTls.privateKeyFile': files.key,
      'peerTls.authoritiesFile': files.ca,
    };
    expect(() => certificatesWith(asPeer)).toThrow('is not signed by a root CA');
  });
});
