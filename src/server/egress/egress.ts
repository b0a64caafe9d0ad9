// The egress policy of a running node, which guards against SSRF (docs/operations/egress.md).
// Invariant: nothing is remembered beyond a change of the policy.

import { isIP, type LookupFunction } from 'node:net';
import { createSecureContext, type SecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { addressText } from '../../base/addresses.ts';
import { itemsOf } from '../../base/parse.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { IMPORT_VERSION, PLATFORM_VERSION } from '../../engine/commands/index.ts';
import { EGRESS_REFUSAL, type EgressPolicy } from '../../engine/targets/index.ts';
import {
  isHttpUrl,
  isReadBy012,
  parseServiceUrl,
  withoutPlainScheme,
} from '../../engine/transaction/index.ts';
import { addressOf, plainHost } from '../config/egress-hosts.ts';
import { rulesOf } from '../config/egress-rules.ts';
import { type LiveSettings, ownHostsOf, proxyChoiceOf } from '../config/index.ts';
import type { Metrics } from '../metrics/index.ts';
import type { Whereabouts } from '../network/members.ts';
import { serviceNames, srvServiceOf } from '../participants/discovery/dns.ts';
import { findPlaces, type NamePorts } from '../participants/discovery/places.ts';
import { parseGrpcUrl } from '../participants/grpc/request.ts';
import { LISTED_PROTOCOL, outsideContainer, parseCallUrl } from '../participants/http/call-url.ts';
import { PacedReading } from '../participants/index.ts';
import { clusterPorts } from './cluster-ports.ts';
import { type Place, type Policy, type Step, stepsFor } from './decision.ts';
import { readAuthorities } from './trusted-cas.ts';

export interface EgressParts {
  readonly settings: LiveSettings;
  readonly lookup: LookupFunction;
  /** Loopback names in URLs mean the host of the container, as they do for the callers. */
  readonly dockerHost: boolean;
  /** Whether the cluster version is below this one, so that an older node may still lead. */
  readonly awaitsUpgrade?: (version: number) => boolean;
  /** What was allowed so far may be refused from now on. */
  readonly changed?: () => void;
  readonly clock: Clock;
  readonly metrics: Pick<Metrics, 'egressRefused'>;
  readonly logger: Logger;
}

export interface Explanation {
  readonly addresses: readonly string[];
  readonly steps: readonly Step[];
}

/** The step that speaks against a call, or null. */
type Objection = Step | null;

const PING_PATH = '/api/ping';
/** Further addresses of a name are not used, so they need no check (P8). */
const ADDRESSES_MAX = 16;
const REMEMBERED_MAX = 2_048;
/** No URL of a step is longer, but a step that names a topic can fill a whole request. */
const REMEMBERED_LENGTH_MAX = 4_096;
/** Machines and the names of members can get other addresses. */
const REFRESH_MS = 30_000;
const WARN_EVERY_MS = 1_000;
/** Programs disagree about the host of such a URL. */
const AMBIGUOUS_HOST = /^https?:\/\/[^/?#]*[\\\s]/i;
const SERVICE_CREDENTIALS =
  /^\w+:\/\/[^/?]*@|^(?:consul|nacos):[^?]*\?(?:[^/]*&)?(?:token|password)=/i;
const NO_CREDENTIALS = wrongForm(
  'security.profile strict allows no user or password in a URL; use branch_headers',
);

export class Egress implements EgressPolicy {
  /** Unguarded. All callers share it, because its limits protect the thread pool. */
  readonly lookup: LookupFunction;
  /** How the services of transactions are found. */
  readonly services: Required<NamePorts>;
  /** The node's own requests share this time budget for reading responses (guarded-http.ts). */
  readonly reading: PacedReading;
  /** The CAs of outgoing TLS, as PEM. Undefined: those of Node. */
  readonly authorities: string | undefined;
  readonly #parts: EgressParts;
  #secureContext: SecureContext | undefined;
  #policy: Policy;
  #members: readonly Whereabouts[] = [];
  #memberAddresses = new Map<string, readonly string[]>();
  #cancelRefresh: Cancel | undefined;
  /** The same URLs come again and again, and others at least have the same host. */
  readonly #byText = new Map<string, Objection>();
  readonly #byPlace = new Map<string, Objection>();
  /** The address with which a URL has last passed. Callers keep their parsed URLs. */
  #passed = new WeakMap<URL, string>();
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: EgressParts) {
    this.#parts = parts;
    this.lookup = parts.lookup;
    this.reading = new PacedReading(parts.clock);
    const { nameServers, addressRefreshMs } = parts.settings.current.participants;
    const { egress } = parts.settings.current;
    this.services = {
      ...serviceNames(itemsOf(nameServers), parts.lookup, addressRefreshMs),
      proxyFor: proxyChoiceOf(egress),
    };
    this.authorities = readAuthorities(egress, parts.logger);
    this.#policy = this.#currentPolicy();
    parts.settings.follow(() => this.#renew());
  }

  /** For a client's URL, without a DNS lookup. The text follows the field's name. */
  refusalOfText(text: string): string | undefined {
    let objection = this.#byText.get(text);
    if (objection === undefined) {
      objection = this.#objectionToText(text);
      remember(this.#byText, text, objection);
    }
    const refusal = this.#tell(objection, 'registration');
    return refusal === undefined ? this.refusalUntilUpgrade(text) : `is ${refusal}`;
  }

  /** An older leader could not call such a URL, and would misname its target. */
  refusalUntilUpgrade(text: string): string | undefined {
    if (isHttpUrl(text) || !(text.startsWith('_') || text.includes('://'))) return undefined;
    const isOlderForm = isReadBy012(text);
    if (this.#parts.awaitsUpgrade?.(isOlderForm ? PLATFORM_VERSION : IMPORT_VERSION) !== true)
      return undefined;
    const isUrl =
      typeof parseGrpcUrl(text, false) !== 'string' || parseServiceUrl(text) !== undefined;
    if (!isUrl) return undefined;
    return isOlderForm
      ? 'must be host:port/package.Service/Method, without a scheme or an SRV name, until the upgrade of the cluster is finalized'
      : 'has a form that version 0.12 cannot call, and is refused until the upgrade of the cluster is finalized';
  }

  /** An older leader would not send it. The text follows the name of the header. */
  refusalOfHost(): string | undefined {
    return this.#parts.awaitsUpgrade?.(IMPORT_VERSION) === true
      ? 'must not be set until the upgrade of the cluster is finalized'
      : undefined;
  }

  /** Of `authorities`, which take tens of milliseconds to parse. */
  get secureContext(): SecureContext | undefined {
    if (this.authorities !== undefined)
      this.#secureContext ??= createSecureContext({ ca: this.authorities });
    return this.#secureContext;
  }

  refusal(url: URL, address = ''): string | undefined {
    const passed = this.#passed.get(url);
    if (passed === address || (passed !== undefined && address === '')) return undefined;
    // It names no destination. The registry and each instance are checked when they are dialled.
    if (address === '' && url.protocol === LISTED_PROTOCOL) return undefined;
    const objection = this.#objectionTo(url, address);
    if (objection === null) this.#passed.set(url, address);
    // A call that goes on is asked about again with its address, and is counted then.
    return address === '' && objection?.result === 'audited'
      ? undefined
      : this.#tell(objection, 'call');
  }

  refusalToDial(origin: URL, address: string): string | undefined {
    // The connection may be for a ping. Each request on it is asked about with its own path.
    const objection = this.#objectionTo(new URL(PING_PATH, origin), address);
    return objection?.result === 'denied' ? this.#tell(objection, 'call') : undefined;
  }

  /** A lookup for connections to `origin`. It fails unless every address is allowed. */
  guard(lookup: LookupFunction, origin: string): LookupFunction {
    const url = new URL(origin);
    return (name, options, done) => {
      lookup(name, { ...options, all: true }, (error, found) => {
        const answers = Array.isArray(found) ? found.slice(0, ADDRESSES_MAX) : [];
        let denial: string | undefined;
        for (const { address } of answers) denial ??= this.refusalToDial(url, address);
        const [first] = answers;
        if (first === undefined) done(error ?? new Error(`getaddrinfo ENOTFOUND ${name}`), '');
        else if (denial !== undefined) done(new Error(denial), '');
        else if (options.all === true) done(null, answers);
        else done(null, first.address, first.family);
      });
    };
  }

  /** Takes the steps of a registration and of a call, without counting them. */
  async explain(text: string): Promise<Explanation> {
    const hosts = this.#hostsOf(text);
    if (hosts === undefined) {
      const url = this.#urlOf(text);
      if (typeof url === 'string') return { addresses: [], steps: [wrongForm(url)] };
      const flaw = this.#flawOf(text, url);
      return flaw === undefined ? this.#explainUrl(url) : { addresses: [], steps: [flaw] };
    }
    if (!Array.isArray(hosts)) return { addresses: [], steps: [hosts] };
    const all = await Promise.all(hosts.map((host) => this.#explainUrl(host)));
    return {
      addresses: all.flatMap((one) => one.addresses),
      steps: all.flatMap((one) => one.steps),
    };
  }

  async #explainUrl(url: URL): Promise<Explanation> {
    const place = placeOf(url, '');
    const subject = place.hasAnyPort === true ? place.host : addressText(place);
    const message = `the URL leads to ${subject} by ${url.protocol.slice(0, -1)}`;
    const form: Step = { check: 'form', subject, result: 'passed', message };
    const unresolved = stepsFor(this.#policy, place);
    if (place.address !== undefined || unresolved.at(-1)?.result === 'denied') {
      return { addresses: [], steps: [form, ...unresolved] };
    }
    const { places } = await findPlaces(this.services, targetOf(url), []);
    const addresses = [...new Set(places.map(({ address }) => address))];
    const isFound = addresses.length > 0;
    const lookup: Step = {
      check: 'lookup',
      subject,
      result: isFound ? 'passed' : 'denied',
      message: `${place.host} ${isFound ? `stands for ${addresses.join(', ')}` : 'was not found, so it cannot be called now'}`,
    };
    const each = places.flatMap(({ address, port }) =>
      stepsFor(this.#policy, {
        host: place.host,
        port,
        address: addressOf(address),
        isPing: place.isPing,
      }),
    );
    return { addresses, steps: [form, lookup, ...each] };
  }

  /** The caller must call `close` when done. */
  followMembers(members: readonly Whereabouts[]): void {
    if (JSON.stringify(members) === JSON.stringify(this.#members)) return;
    this.#members = members;
    this.#refresh();
  }

  close(): void {
    this.#cancelRefresh?.();
  }

  #refresh(): void {
    this.#cancelRefresh?.();
    this.#cancelRefresh = this.#parts.clock.after(REFRESH_MS, () => this.#refresh());
    const names = this.#members
      .flatMap(({ addresses }) => addresses.map(({ host }) => host))
      .filter((host) => isIP(host) === 0);
    const known = new Map(names.map((name) => [name, this.#memberAddresses.get(name) ?? []]));
    this.#memberAddresses = known;
    this.#renew();
    for (const name of known.keys()) {
      void this.#addressesOf(name).then((addresses) => {
        // A member stays where it was while its name server is away.
        if (addresses.length === 0) return;
        known.set(name, addresses);
        this.#renew();
      });
    }
  }

  #renew(): void {
    const before = this.#policy;
    this.#policy = this.#currentPolicy();
    if (!isDeepStrictEqual(before, this.#policy)) this.#parts.changed?.();
    this.#byText.clear();
    this.#byPlace.clear();
    this.#passed = new WeakMap();
  }

  #currentPolicy(): Policy {
    const { egress, security, listen } = this.#parts.settings.current;
    return {
      allow: rulesOf(egress.allow),
      deny: rulesOf(egress.deny),
      dangerousAllow: rulesOf(egress.dangerousAllow),
      isAudit: egress.mode === 'audit',
      isStrict: security.profile === 'strict',
      members: clusterPorts(listen, this.#members, this.#memberAddresses),
    };
  }

  #addressesOf(name: string): Promise<readonly string[]> {
    return new Promise((resolve) => {
      this.lookup(name, { all: true }, (_error, found) => {
        const answers = Array.isArray(found) ? found : [];
        resolve(answers.slice(0, ADDRESSES_MAX).map(({ address }) => address));
      });
    });
  }

  #objectionToText(text: string): Objection {
    const hosts = this.#hostsOf(text);
    if (Array.isArray(hosts)) {
      const all = hosts.map((host) => this.#objectionTo(host, ''));
      return all.find((one) => one?.result === 'denied') ?? all.find(Boolean) ?? null;
    }
    if (hosts !== undefined) return hosts;
    const url = this.#urlOf(text);
    // What is no URL, such as an empty action or a topic, is never dialled.
    return typeof url === 'string' ? null : (this.#flawOf(text, url) ?? this.#objectionTo(url, ''));
  }

  /**
   * If the text names a service: what is dialled first, which is its registry, its sidecar or its
   * list of addresses. A step says why there is nothing.
   */
  #hostsOf(text: string): URL[] | Step | undefined {
    const url = parseServiceUrl(withoutPlainScheme(text));
    if (url === undefined) return undefined;
    if (this.#policy.isStrict && SERVICE_CREDENTIALS.test(text)) return NO_CREDENTIALS;
    const { dockerHost, settings } = this.#parts;
    const named = dockerHost ? url.members.map(outsideContainer) : url.members;
    const hosts = named.length > 0 ? named : ownHostsOf(url, settings.current);
    if (typeof hosts === 'string') return wrongForm(hosts);
    const isDialled = url.registry === 'direct' || url.registry === 'dapr';
    const scheme = isDialled ? url.transport : 'http';
    const urls = hosts.map((host) => `${url.registry === 'k8s' ? 'https' : scheme}://${host}`);
    if (!urls.every((one) => URL.canParse(one))) return wrongForm('one of its hosts is malformed');
    return urls.map((one) => new URL(one));
  }

  /** As the callers will read it. A string says why they cannot. */
  #urlOf(text: string): URL | string {
    const { dockerHost } = this.#parts;
    const parsed = (isHttpUrl(text) ? parseCallUrl : parseGrpcUrl)(text, dockerHost);
    return typeof parsed === 'string' ? parsed : parsed.url;
  }

  #flawOf(text: string, url: URL): Step | undefined {
    if (AMBIGUOUS_HOST.test(text))
      return wrongForm('its host must not have a backslash or a blank');
    if (url.port === '0') return wrongForm('its port must be from 1 to 65535, not 0');
    if (!this.#policy.isStrict || (url.username === '' && url.password === '')) return undefined;
    return NO_CREDENTIALS;
  }

  #objectionTo(url: URL, address: string): Objection {
    const key = `${url.protocol}${url.host} ${address} ${url.pathname === PING_PATH}`;
    let objection = this.#byPlace.get(key);
    if (objection === undefined) {
      const steps = stepsFor(this.#policy, placeOf(url, address));
      objection = steps.find(({ result }) => result !== 'passed') ?? null;
      remember(this.#byPlace, key, objection);
      this.#parts.logger.debug(
        { target: url.host, address, outcome: objection?.result ?? 'passed' },
        'the egress policy has checked a new destination',
      );
    }
    return objection;
  }

  /** Counts and logs an objection. Returns the refusal, if it is one. */
  #tell(objection: Objection, stage: 'registration' | 'call'): string | undefined {
    if (objection === null) return undefined;
    const { clock, logger, metrics } = this.#parts;
    const { check, result, message } = objection;
    metrics.egressRefused(stage, check, result);
    if (logger.isDebugging?.())
      logger.debug({ phase: stage, outcome: result, reason: message }, 'the egress policy objects');
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#warnedAtMs >= WARN_EVERY_MS) {
      this.#warnedAtMs = nowMs;
      const verb = result === 'denied' ? 'has refused' : 'would refuse';
      logger.warn({ reason: message }, `the egress policy ${verb} a ${stage}`);
    }
    return result === 'denied' ? `${EGRESS_REFUSAL}: ${message}` : undefined;
  }
}

/** As the callers name it. */
function targetOf(url: URL): string {
  return url.protocol === 'grpc:' ? url.host : url.origin;
}

/** `address`: empty if there is none but the host of the URL. */
function placeOf(url: URL, address: string): Place {
  const service = address === '' ? srvServiceOf(targetOf(url)) : undefined;
  const hasAnyPort = service !== undefined;
  const host = plainHost(service ?? url.hostname);
  const usualPort = url.protocol === 'http:' ? 80 : 443;
  return {
    host,
    port: url.port === '' ? usualPort : Number(url.port),
    address: addressOf(address === '' ? host : address),
    hasAnyPort,
    isPing: !hasAnyPort && url.protocol !== 'grpc:' && url.pathname === PING_PATH,
  };
}

function wrongForm(message: string): Step {
  return { check: 'form', subject: '', result: 'denied', message };
}

function remember(memory: Map<string, Objection>, key: string, objection: Objection): void {
  if (key.length > REMEMBERED_LENGTH_MAX) return;
  if (memory.size >= REMEMBERED_MAX) memory.clear();
  memory.set(key, objection);
}
