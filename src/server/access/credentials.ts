// The credentials that this node verifies locally: tokens, sessions and client certificates.

import type { Socket } from 'node:net';
import { type PeerCertificate, TLSSocket } from 'node:tls';
import { itemsOf } from '../../base/parse.ts';
import { BOOTSTRAP_NAME, LOGINS, type Login, TOKENS } from '../../engine/authorization/index.ts';
import type { Actor, Role } from '../../engine/commands/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { type Grant, grantsOf } from '../config/access-lists.ts';
import type { Config } from '../config/index.ts';
import { hashOf } from './secrets.ts';

/**
 * Who a request is authenticated as: an `Actor` without its network address. "grounds" is the
 * stored name of the JWT claims from which a login's roles are derived.
 */
export type Identity = Omit<Actor, 'address'> & Pick<Login, 'grounds'>;

export function rolesOf(grants: readonly Grant[], names: readonly unknown[]): readonly Role[] {
  return [...new Set(grants.filter(({ name }) => names.includes(name)).map(({ role }) => role))];
}

export class Credentials {
  readonly #nowMs: () => number;
  readonly #security: Config['security'];
  readonly #grants: readonly Grant[];
  readonly #jwtGrants: readonly Grant[];
  readonly #identityBySocket = new WeakMap<Socket, Identity | undefined>();
  /** These three maps are keyed by the hash of the secret. */
  readonly #adminTokens = new Map<string, Identity>();
  readonly #tokens = new Map<string, Identity>();
  readonly #logins = new Map<string, Identity>();

  constructor({ security }: Config, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#security = security;
    this.#grants = grantsOf(security.certificateRoles);
    this.#jwtGrants = grantsOf(security.jwtRoles);
    for (const secretHash of itemsOf(security.adminToken).map(hashOf)) {
      this.#adminTokens.set(secretHash, {
        method: 'token',
        name: BOOTSTRAP_NAME,
        roles: ['admin'],
        secretHash,
      });
    }
  }

  follow({ admin }: LocalReplica): void {
    admin.watch(TOKENS, (state) => {
      this.#tokens.clear();
      for (const { name, role, gidPrefix, secrets } of TOKENS.all(state)) {
        for (const { hash, expiresAtMs } of secrets) {
          this.#tokens.set(hash, {
            method: 'token',
            name,
            roles: [role],
            gidPrefix: gidPrefix ?? undefined,
            expiresAtMs: expiresAtMs ?? undefined,
            secretHash: hash,
          });
        }
      }
    });
    admin.watch(LOGINS, (state) => {
      this.#logins.clear();
      for (const login of LOGINS.all(state)) {
        const roles = this.rolesOfLogin(login);
        if (roles.length > 0) this.#logins.set(login.loginHash, { ...login, roles });
      }
    });
  }

  /** The login's roles under this node's current settings. Without any, it counts as ended. */
  rolesOfLogin({ method, roles, grounds: roleClaims }: Login): readonly Role[] {
    if (method !== 'jwt') return roles;
    // A login created by release 0.8 has only its roles, and no claims.
    if (roleClaims === undefined) {
      return roles.filter((role) => this.#jwtGrants.some((grant) => grant.role === role));
    }
    const { jwtIssuer, jwtRolesClaim } = this.#security;
    const isCurrent = roleClaims.issuer === jwtIssuer && roleClaims.claim === jwtRolesClaim;
    return isCurrent ? rolesOf(this.#jwtGrants, roleClaims.values) : [];
  }

  token(hash: string): Identity | undefined {
    const found = this.#adminTokens.get(hash) ?? this.#tokens.get(hash);
    return found === undefined || this.#hasExpired(found) ? undefined : found;
  }

  login(hash: string): Identity | undefined {
    const found = this.#logins.get(hash);
    return found !== undefined && this.isValid(found) ? found : undefined;
  }

  /** Undefined: the connection has no verified certificate, or the settings give it no role. */
  certificate(socket: Socket): Identity | undefined {
    if (
      this.#grants.length === 0 ||
      !(socket instanceof TLSSocket) ||
      !socket.authorized ||
      socket.destroyed
    )
      return undefined;
    if (!this.#identityBySocket.has(socket)) {
      const names = namesOf(socket.getPeerCertificate());
      const name = this.#grants.find((grant) => names.includes(grant.name))?.name;
      const roles = rolesOf(this.#grants, names);
      this.#identityBySocket.set(
        socket,
        name === undefined ? undefined : { method: 'certificate', name, roles },
      );
    }
    return this.#identityBySocket.get(socket);
  }

  isValid(identity: Identity): boolean {
    const { secretHash, loginHash } = identity;
    return (
      !this.#hasExpired(identity) &&
      (loginHash === undefined || this.#logins.has(loginHash)) &&
      (secretHash === undefined || this.token(secretHash) !== undefined)
    );
  }

  #hasExpired({ expiresAtMs }: Identity): boolean {
    return expiresAtMs !== undefined && expiresAtMs <= this.#nowMs();
  }
}

/**
 * The certificate's common name and alternative names. Splitting at commas is safe, because Node
 * escapes a comma within a name.
 */
function namesOf({ subject, subjectaltname = '' }: Partial<PeerCertificate>): readonly string[] {
  const common: unknown = subject?.CN;
  return [...(typeof common === 'string' ? [`CN:${common}`] : []), ...subjectaltname.split(', ')];
}
