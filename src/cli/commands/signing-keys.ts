// assent signing-key: the keys that sign calls (docs/reference/credentials.md). No node is contacted.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { OutputOf } from '../../contract/command.ts';
import {
  isOrigin,
  type Jwks,
  parseKeys,
  publicKeys,
  serviceKeys,
} from '../../shared/signature/keys.ts';
import { refuseToReplace, writeFileAtomically } from '../atomic-file.ts';
import { FILES } from '../cluster-folder.ts';
import { command } from '../definition.ts';
import { Failure, usageFailure } from '../failure.ts';
import { replaceInPlace } from '../init/files.ts';
import { algorithmOf, initialKeys, keysText, readKeysFile, rotated } from '../init/signing-keys.ts';
import { choice, list, optional, parsed } from '../parameters.ts';
import { makeOutputPrivate } from '../private-output.ts';
import type { Session } from '../session.ts';
import type { Lines, View } from '../view.ts';
import { folderOf } from './init.ts';

const ALGORITHMS = ['EdDSA', 'HS256'] as const;
/** `signs` is the current key, and `next` the one that a rotation promotes. */
const ROLES = ['signs', 'next'] as const;
const FILE = optional(
  parsed(
    'file',
    'Default: that of the folder that "assent init" wrote.',
    'a path',
    (arg) => arg || undefined,
  ),
);

const ORIGIN = parsed(
  'origin',
  "The origins in the service's URLs, or its target in a registry.",
  'an origin such as https://bank:8443 or grpc://bank:50051, or a target as "assent target list" names it',
  (arg) => {
    // The usual validation error would show the password.
    if (arg.includes('@')) throw new RangeError('must not have a user or a password');
    return isOrigin(arg) ? arg : undefined;
  },
);
/** A service registry's URL can contain commas, so the list is split only before a scheme. */
const AUDIENCE = list(ORIGIN, /,(?=\s*\w+:\/\/)/);

const PROGRAM = parsed(
  'token',
  'The name in which the program signs its own calls. In production, the name of its token.',
  'the name of a token',
  (arg) => (/^\w[\w.@-]{0,63}$/.test(arg) ? arg : undefined),
);
const CLUSTER_FILE = 'cluster-keys.json';

/** With `program`, the keys also sign that program's own calls to these origins. */
function exported(file: string, audience: readonly string[], program: string | undefined): Jwks {
  const roots = parseKeys(readKeysFile(file));
  const { keys } = serviceKeys(roots, audience);
  if (program === undefined) return { keys };
  if (roots.some(({ alg, sub }) => alg !== 'HS256' || sub !== undefined)) {
    const message = `${file} must have only a cluster's HS256 keys, because no other exported key can sign for ${program}`;
    const hint = 'Give the program keys of its own, with "assent signing-key create --worker".';
    throw new Failure('notPossible', 'NOT_POSSIBLE', message, hint);
  }
  return { keys: keys.map((key) => ({ ...key, iss: program })) };
}

function fileOf(file: string | undefined, session: Session): string {
  return file ?? join(folderOf(session), FILES.signingKeys);
}

function resultOf(file: string, { keys }: Jwks, hosts: readonly string[]): OutputOf<'signingKeys'> {
  return {
    file,
    keys: keys.map((key, at) => ({
      kid: key.kid,
      alg: algorithmOf(key),
      role: ROLES[at] ?? 'previous',
    })),
    hosts: [...hosts],
  };
}

function show({ file, keys, hosts }: OutputOf<'signingKeys'>, view: View): Lines {
  return [
    view.table(keys, {
      kid: ({ kid }) => kid,
      algorithm: ({ alg }) => alg,
      role: ({ role }) => role,
    }),
    '',
    view.wrapped(
      hosts.length === 0
        ? `Wrote ${file}. Keep it private, and copy it to all who sign with it. Nodes read the cluster's keys from participants.signingKeysFile, and a worker gives its own to its client.`
        : `Wrote ${file}, and its copy for each host. Copy each folder to its host, and run its install.sh there as root. Its node.yaml must set participants.signingKeysFile to /etc/assent/${FILES.signingKeys}.`,
    ),
  ];
}

function showJwks(keys: OutputOf<'jwks'>): Lines {
  return JSON.stringify(keys, undefined, 2).split('\n');
}

export const SIGNING_KEY_COMMANDS = [
  command({
    name: 'signing-key init',
    summary: 'Set up signed calls, with one file for the nodes and one for a program.',
    details: `In the working directory, it creates ${CLUSTER_FILE} unless that exists, and exports the program's keys to PROGRAM-keys.json. Nothing is overwritten.`,
    example: 'shop --audience http://127.0.0.1:3000',
    args: { program: PROGRAM },
    options: { audience: AUDIENCE },
    prints: ['signingKeys'],
    managesClusterDir: true,
    async run({ program, audience }) {
      const file = `${program}-keys.json`;
      if (file === CLUSTER_FILE)
        throw usageFailure(`${file} is the nodes' file, so give the program another name`);
      // New keys for the nodes would not match the file of the program.
      await refuseToReplace(file);
      if (!existsSync(CLUSTER_FILE))
        await writeFileAtomically(CLUSTER_FILE, keysText(initialKeys('HS256')));
      await writeFileAtomically(file, keysText(exported(CLUSTER_FILE, audience, program)));
      return resultOf(file, readKeysFile(CLUSTER_FILE), []);
    },
    show: ({ file }, view) => [
      view.wrapped(
        `Give ${CLUSTER_FILE} to the nodes, in participants.signingKeysFile. Give ${file} to the program, which signs and verifies its calls with it. Keep both files private.`,
      ),
    ],
  }),
  command({
    name: 'signing-key create',
    summary: 'Create the keys that sign calls.',
    details: 'It writes a JWKS with the key that signs and the next one. Nothing is overwritten.',
    example: 'signing-keys.json',
    args: { file: FILE },
    options: {
      algorithm: optional(
        choice(
          'algorithm',
          'EdDSA has public keys, but costs more CPU. Default: HS256, and EdDSA for a worker.',
          ALGORITHMS,
        ),
      ),
      worker: optional(
        parsed(
          'token',
          'For a worker: the only caller that its keys sign for.',
          'the name of a token',
          (arg) => arg || undefined,
        ),
      ),
    },
    prints: ['signingKeys'],
    managesClusterDir: true,
    async run({ file, algorithm, worker }, session) {
      if (file === undefined && worker !== undefined)
        throw usageFailure("a worker's keys need a file of their own");
      const keys = initialKeys(algorithm ?? (worker === undefined ? 'HS256' : 'EdDSA'), worker);
      if (file !== undefined) {
        await writeFileAtomically(file, keysText(keys));
        return resultOf(file, keys, []);
      }
      const { putSigningKeys } = await import('../init/folder.ts');
      const hosts = await putSigningKeys(folderOf(session), keysText(keys), 'create');
      return resultOf(fileOf(file, session), keys, hosts);
    },
    show,
  }),
  command({
    name: 'signing-key rotate',
    summary: 'Let the next key sign, and add a new next key.',
    details:
      'The key that signed stays published, and older ones are dropped. Give the file to all nodes, and the new keys to all services, before you rotate again.',
    example: 'signing-keys.json',
    args: { file: FILE },
    options: {
      algorithm: optional(choice('algorithm', 'Of the new key. Default: unchanged.', ALGORITHMS)),
    },
    prints: ['signingKeys'],
    managesClusterDir: true,
    async run({ file, algorithm }, session) {
      const path = fileOf(file, session);
      const keys = rotated(readKeysFile(path), algorithm);
      if (file !== undefined) {
        await replaceInPlace(file, keysText(keys));
        return resultOf(path, keys, []);
      }
      const { putSigningKeys } = await import('../init/folder.ts');
      return resultOf(
        path,
        keys,
        await putSigningKeys(folderOf(session), keysText(keys), 'replace'),
      );
    },
    show,
  }),
  command({
    name: 'signing-key public',
    summary: 'Print the public EdDSA keys, as a JWKS for all services.',
    example: 'signing-keys.json',
    args: { file: FILE },
    prints: ['jwks'],
    managesClusterDir: true,
    run({ file }, session) {
      const path = fileOf(file, session);
      const { keys } = publicKeys(parseKeys(readKeysFile(path)));
      if (keys.length > 0) return Promise.resolve({ keys: keys.map((key) => ({ ...key })) });
      const message = `${path} has only HS256 keys, which have no public part`;
      throw new Failure('notPossible', 'NOT_POSSIBLE', message, 'Use "assent signing-key export".');
    },
    show: showJwks,
  }),
  command({
    name: 'signing-key export',
    summary: 'Print the keys of one service, as a JWKS.',
    details: 'HS256 keys are secret: they sign calls to that service, and to no other.',
    example: 'signing-keys.json --audience https://bank.internal',
    args: { file: FILE },
    options: { audience: AUDIENCE, worker: optional(PROGRAM) },
    prints: ['jwks'],
    managesClusterDir: true,
    run({ file, audience, worker }, session) {
      const { keys } = exported(fileOf(file, session), audience, worker);
      if (keys.some((key) => algorithmOf(key) === 'HS256')) makeOutputPrivate(session);
      return Promise.resolve({ keys: keys.map((key) => ({ ...key })) });
    },
    show: showJwks,
  }),
];
