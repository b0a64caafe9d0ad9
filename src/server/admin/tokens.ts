// Creates, rotates and revokes tokens. A secret is generated here, and leaves this node only in the
// response.

import { messageOf } from '../../base/errors.ts';
import { newGid } from '../../base/gid.ts';
import type { ResponseOf } from '../../contract/index.ts';
import {
  BOOTSTRAP_NAME,
  changeToken,
  redactedToken,
  TOKENS,
  type Token,
} from '../../engine/authorization/index.ts';
import { hashOf, newSecret, TOKEN_PREFIX } from '../access/index.ts';
import { shownValue, validateGid } from '../dtm/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';

/** The audit log uses these names for built-in identities. */
const RESERVED_NAMES = [BOOTSTRAP_NAME, 'anonymous', 'local', 'cluster'];

export const tokenHandlers = {
  'GET /v1/tokens': (_input, call) =>
    call.read((state) => ({ tokens: TOKENS.all(state).map(redactedToken) })),

  'POST /v1/tokens': async ({ name, role, gidPrefix = null, expiresInMs, ...options }, call) => {
    if (RESERVED_NAMES.includes(name)) {
      throw new ApiError(
        'BAD_REQUEST',
        `name must be none of ${RESERVED_NAMES.join(', ')}, got "${name}"`,
      );
    }
    if (gidPrefix !== null && role !== 'service') {
      throw new ApiError(
        'BAD_REQUEST',
        `gidPrefix is only for the role service, but role is ${role}`,
      );
    }
    if (gidPrefix !== null && validateGid(gidPrefix + newGid()) !== undefined) {
      throw new ApiError(
        'BAD_REQUEST',
        `gidPrefix must be the beginning of a valid gid, got ${shownValue(gidPrefix)}`,
      );
    }
    if ((await call.read((state) => TOKENS.get(state, name))) !== undefined) {
      throw new ApiError(
        'NOT_POSSIBLE',
        `there is a token ${name} already; rotate it to get a new secret`,
      );
    }
    const createdAtMs = Date.now();
    const expiresAtMs = expiresInMs === undefined ? null : createdAtMs + expiresInMs;
    const fields = {
      name,
      role,
      gidPrefix,
      createdAtMs,
      createdBy: call.actor.name,
      rotatedAtMs: null,
    };
    return issue(call, options, (hash) => ({ ...fields, secrets: [{ hash, expiresAtMs }] }));
  },

  'POST /v1/tokens/{name}/rotate': async ({ name, graceMs, expiresInMs, ...options }, call) => {
    const before = await existing(name, call);
    const [{ hash: basedOn, expiresAtMs: endMs }] = before.secrets;
    const nowMs = Date.now();
    const lifeMs =
      expiresInMs ?? (endMs === null ? null : endMs - (before.rotatedAtMs ?? before.createdAtMs));
    const graceEndMs = Math.min(nowMs + graceMs, endMs ?? Number.POSITIVE_INFINITY);
    const previous = graceEndMs > nowMs ? [{ hash: basedOn, expiresAtMs: graceEndMs }] : [];
    return issue(call, { ...options, basedOn }, (hash) => ({
      ...before,
      rotatedAtMs: nowMs,
      secrets: [{ hash, expiresAtMs: lifeMs === null ? null : nowMs + lifeMs }, ...previous],
    }));
  },

  'POST /v1/tokens/{name}/revoke': async ({ name, reason, dryRun }, call) => {
    const stored = await existing(name, call);
    const token = redactedToken(stored);
    const warnings = await revocationWarningsOf(stored, call);
    if (dryRun) return { token, warnings, index: null };
    const { index } = await call.propose(changeToken, { name, basedOn: null, token: null }, reason);
    return { token, warnings, index };
  },
} satisfies Partial<Handlers>;

/** A token that has leaked must be revocable even if a feature cannot say what depends on it. */
async function revocationWarningsOf(token: Token, call: Call): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const { revocationWarnings } of call.deps.features ?? []) {
    try {
      warnings.push(...((await revocationWarnings?.(call.replica, token)) ?? []));
    } catch (error) {
      warnings.push(`What depends on the token could not be checked: ${messageOf(error)}.`);
    }
  }
  return warnings;
}

async function existing(name: string, call: Call): Promise<Token> {
  const token = await call.read((state) => TOKENS.get(state, name));
  if (token !== undefined) return token;
  const hint =
    name === BOOTSTRAP_NAME
      ? ' in the cluster; it is the setting security.adminToken of each node'
      : '';
  throw new ApiError('NO_SUCH_THING', `there is no token ${name}${hint}`);
}

async function issue(
  call: Call,
  options: {
    readonly basedOn?: string;
    readonly reason?: string | undefined;
    readonly dryRun: boolean;
  },
  make: (hash: string) => Token,
): Promise<ResponseOf<'POST /v1/tokens'>> {
  const secret = TOKEN_PREFIX + newSecret();
  const token = make(hashOf(secret));
  if (options.dryRun) return { token: redactedToken(token), secret: null, index: null };
  const change = { name: token.name, basedOn: options.basedOn ?? null, token };
  const { index } = await call.propose(changeToken, change, options.reason);
  return { token: redactedToken(token), secret, index };
}
