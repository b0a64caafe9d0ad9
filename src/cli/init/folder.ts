// The folder of a cluster on its operator's machine: the CA, the admin token, the signing keys, and
// one folder for each host.
//
// Invariant: the CA's key is in no host's folder. Only a renewal replaces certificates, and nothing
// replaces settings, the token or the CA.

import { randomBytes } from 'node:crypto';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { OutputOf } from '../../contract/command.ts';
import { writeFileAtomically } from '../atomic-file.ts';
import { endpointsIn, FILES } from '../cluster-folder.ts';
import { Failure, fileFailure } from '../failure.ts';
import { readPemFile, readTextFile, readYamlText } from '../input-files.ts';
import {
  Ca,
  type CertificateUsage,
  createCa,
  type IssuedCertificate,
  namesIn,
  type Validity,
} from './ca.ts';
import { createFolder, exists, type Files, replaceFiles, replaceInPlace } from './files.ts';
import { addressOf, hostOf } from './host-name.ts';
import { bootstrapSettings, joiningSettings } from './node-settings.ts';
import { initialKeys, keysText } from './signing-keys.ts';

export type HostFolder = OutputOf<'hostFolders'>['hosts'][number];

const CA_LIFE_MS = 3_650 * 86_400_000;
// This relative path holds from both src/cli/init and dist/cli/init.
const SYSTEMD = fileURLToPath(new URL('../../../deploy/systemd', import.meta.url));
/** While a host's folder has this file, install.sh lets an empty node form a new cluster. */
const BOOTSTRAP_MARKER = 'bootstrap';

async function withFileErrors<T>(path: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw fileFailure(path, error);
  }
}

function caIn(folder: string): Promise<Ca> {
  const key = join(folder, FILES.authorityKey);
  const file = join(folder, FILES.authority);
  const certificates = readPemFile(file);
  if (!certificates.includes('-----END CERTIFICATE-----'))
    throw fileFailure(file, 'it has no certificate in PEM format');
  return withFileErrors(key, () => Ca.from(certificates, readPemFile(key)));
}

function keyPairFiles(name: string, { certificate, key }: IssuedCertificate): Files {
  return { [`${name}-key.pem`]: key, [`${name}.pem`]: certificate };
}

/** Issues a host's API and peer certificates. `names`: further names that clients use for it. */
async function certificatesOf(
  ca: Ca,
  host: string,
  names: readonly string[],
  validity: Validity,
): Promise<{ files: Files; notAfterMs: number }> {
  const api = await ca.issue('api', host, [...new Set([host, ...names])], validity);
  const peer = await ca.issue('peer', host, [host], validity);
  const files = { ...keyPairFiles('api', api), ...keyPairFiles('peer', peer) };
  return { files, notAfterMs: api.notAfterMs };
}

function systemdFiles(): Files {
  const names = ['install.sh', 'assent.service', 'sysusers.conf', 'reserve-ports.sh'];
  return Object.fromEntries(names.map((name) => [name, readTextFile(join(SYSTEMD, name))]));
}

function linesOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}

export interface NewCluster {
  readonly hosts: readonly string[];
  readonly names: readonly string[];
  readonly httpPort: number;
}

/** @throws Failure */
export async function initialize(
  folder: string,
  { hosts, names, httpPort }: NewCluster,
  validity: Validity,
): Promise<HostFolder[]> {
  const issued = await createCa({ ...validity, lifeMs: CA_LIFE_MS });
  const ca = await Ca.from(issued.certificate, issued.key);
  const endpointOf = (host: string): string => `https://${addressOf(host, httpPort)}`;
  const shared = {
    [FILES.authority]: issued.certificate,
    [FILES.token]: `${randomBytes(32).toString('hex')}\n`,
    [FILES.signingKeys]: keysText(initialKeys('HS256')),
  };
  const all: Record<string, string> = {
    ...shared,
    [FILES.authorityKey]: issued.key,
    [FILES.endpoints]: linesOf(hosts.map(endpointOf)),
    '.gitignore': '*\n',
  };
  const hostFolders: HostFolder[] = [];
  for (const host of hosts) {
    const { files, notAfterMs } = await withFileErrors(folder, () =>
      certificatesOf(ca, host, names, validity),
    );
    const hostFiles = {
      ...shared,
      ...files,
      ...systemdFiles(),
      [FILES.endpoints]: linesOf([endpointOf(host)]),
      'node.yaml': bootstrapSettings(host, hosts, httpPort),
      [BOOTSTRAP_MARKER]: '',
    };
    for (const [name, text] of Object.entries(hostFiles)) all[join('hosts', host, name)] = text;
    hostFolders.push({ host, folder: join(folder, 'hosts', host), notAfterMs });
  }
  const hint =
    'For that cluster, use "assent host add" or "assent cert renew". For another one, name a new folder in --cluster-dir.';
  await createFolder(folder, all, hint);
  return hostFolders;
}

/** @throws Failure */
async function hostsIn(folder: string): Promise<readonly [string, ...string[]]> {
  // Called only because it throws a clear error if this is not a cluster's folder.
  endpointsIn(folder);
  const path = join(folder, 'hosts');
  const entries = await withFileErrors(path, () => readdir(path, { withFileTypes: true }));
  const [first, ...others] = entries
    .filter((entry) => entry.isDirectory() && !/\.part-\w{8}$/.test(entry.name))
    .flatMap(({ name }) => (hostOf(name) === name ? [name] : []))
    .sort();
  if (first === undefined) throw fileFailure(path, 'it has no folder of a host');
  return [first, ...others];
}

function namesOfHost(folder: string, host: string): Promise<readonly string[]> {
  const file = join(folder, 'hosts', host, 'api.pem');
  return withFileErrors(file, () =>
    namesIn(readPemFile(file)).filter((name) => hostOf(name) !== host),
  );
}

export interface HostAddition {
  readonly peerAddresses: readonly string[];
  /** Writes the folders that are missing. @throws Failure */
  write(): Promise<HostFolder[]>;
}

/** Reads and checks everything, and changes nothing yet. @throws Failure */
export async function prepareAddition(
  folder: string,
  hosts: readonly string[],
  validity: Validity,
): Promise<HostAddition> {
  const known = await hostsIn(folder);
  const ca = await caIn(folder);
  const names = await namesOfHost(folder, known[0]);
  // The folders of older releases have no signing keys.
  const keys = (await exists(join(folder, FILES.signingKeys))) ? [FILES.signingKeys] : [];
  const shared = Object.fromEntries(
    [FILES.authority, FILES.token, ...keys].map((name) => [name, readTextFile(join(folder, name))]),
  );
  const planned = await Promise.all(
    hosts.map(async (host) => {
      const isKnown = known.includes(host);
      const templatePath = join(folder, 'hosts', isKnown ? host : known[0], 'node.yaml');
      const settings = await withFileErrors(templatePath, () =>
        joiningSettings(host, readYamlText(templatePath)),
      );
      const issued = await withFileErrors(folder, () => certificatesOf(ca, host, names, validity));
      return { host, isKnown, path: join(folder, 'hosts', host), ...settings, ...issued };
    }),
  );
  const write = async (): Promise<HostFolder[]> => {
    // The initial hosts must never bootstrap again, because hosts added later may hold the data.
    for (const host of known)
      await rm(join(folder, 'hosts', host, BOOTSTRAP_MARKER), { force: true });
    for (const { isKnown, path, files, text, endpoint } of planned) {
      const hostFiles = { 'node.yaml': text, [FILES.endpoints]: linesOf([endpoint]) };
      const all = { ...shared, ...files, ...systemdFiles(), ...hostFiles };
      if (!isKnown) await createFolder(path, all, 'Run the same command again.');
    }
    const endpoints = new Set([...endpointsIn(folder), ...planned.map((one) => one.endpoint)]);
    await replaceFiles(folder, { [FILES.endpoints]: linesOf([...endpoints]) });
    return planned.map(({ host, isKnown, path, notAfterMs }) => {
      return { host, folder: path, notAfterMs: isKnown ? null : notAfterMs };
    });
  };
  return { peerAddresses: planned.map(({ peerAddress }) => peerAddress), write };
}

/** Empty `hosts` means all. `names` are added to a certificate's current names. @throws Failure */
export async function renew(
  folder: string,
  { hosts, names }: Omit<NewCluster, 'httpPort'>,
  validity: Validity,
): Promise<HostFolder[]> {
  const known = await hostsIn(folder);
  const unknown = hosts.find((host) => !known.includes(host));
  if (unknown !== undefined) {
    const message = `${folder} has no host ${unknown}, only ${known.join(', ')}`;
    throw new Failure('notFound', 'NO_SUCH_THING', message);
  }
  const ca = await caIn(folder);
  const all: Record<string, string> = {};
  const renewed: HostFolder[] = [];
  for (const host of hosts.length === 0 ? known : hosts) {
    const allNames = [...(await namesOfHost(folder, host)), ...names];
    const issued = await withFileErrors(folder, () => certificatesOf(ca, host, allNames, validity));
    const hostFiles = {
      ...issued.files,
      [FILES.authority]: readPemFile(join(folder, FILES.authority)),
    };
    for (const [name, text] of Object.entries(hostFiles)) all[join('hosts', host, name)] = text;
    renewed.push({ host, folder: join(folder, 'hosts', host), notAfterMs: issued.notAfterMs });
  }
  await replaceFiles(folder, all);
  return renewed;
}

/**
 * Writes the signing keys to the cluster's and each host's folder, and returns the hosts.
 * @throws Failure
 */
export async function putSigningKeys(
  folder: string,
  text: string,
  how: 'create' | 'replace',
): Promise<readonly string[]> {
  const hosts = await hostsIn(folder);
  const all: Record<string, string> = {};
  for (const host of hosts) all[join('hosts', host, FILES.signingKeys)] = text;
  if (how === 'replace') all[FILES.signingKeys] = text;
  else {
    await writeFileAtomically(join(folder, FILES.signingKeys), text);
    // Updates install.sh too, because that of an older release would not install the keys.
    for (const host of hosts)
      await replaceInPlace(
        join(folder, 'hosts', host, 'install.sh'),
        readTextFile(join(SYSTEMD, 'install.sh')),
      );
  }
  await replaceFiles(folder, all);
  return hosts;
}

async function createFiles(folder: string, files: Files): Promise<void> {
  for (const name of Object.keys(files)) {
    if (!(await exists(join(folder, name)))) continue;
    const message = `${join(folder, name)} already exists, and will not be overwritten`;
    throw new Failure('notPossible', 'FILE_EXISTS', message);
  }
  for (const [name, text] of Object.entries(files))
    await writeFileAtomically(join(folder, name), text);
}

/**
 * Issues one certificate, beside the folder's CA. A folder without a CA gets one. @throws Failure
 */
export async function issue(
  folder: string,
  wanted: {
    readonly purpose: CertificateUsage;
    readonly name: string;
    readonly hosts: readonly string[];
  },
  validity: Validity,
): Promise<OutputOf<'issued'>> {
  const { purpose, name, hosts } = wanted;
  const authorityFile = join(folder, FILES.authority);
  const isNewAuthority = !(await exists(authorityFile));
  if (isNewAuthority) {
    await withFileErrors(folder, () => mkdir(folder, { recursive: true, mode: 0o700 }));
    const created = await createCa({ ...validity, lifeMs: CA_LIFE_MS });
    await createFiles(folder, keyPairFiles('authority', created));
  }
  const ca = await caIn(folder);
  const names = purpose === 'client' ? [name] : hosts;
  const issued = await withFileErrors(folder, () => ca.issue(purpose, name, names, validity));
  await createFiles(folder, keyPairFiles(name, issued));
  return {
    certificateFile: join(folder, `${name}.pem`),
    keyFile: join(folder, `${name}-key.pem`),
    authorityFile,
    isNewAuthority,
    notAfterMs: issued.notAfterMs,
  };
}
