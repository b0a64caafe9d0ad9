// Parses and matches the allowlist and denylist of the egress policy. Pure.

import { isIP } from 'node:net';
import { itemsOf } from '../../base/parse.ts';
import { type Address, addressOf, isIn, normalizeHost, type Range } from './egress-hosts.ts';

export interface Rule {
  /** The rule as it was written. */
  readonly text: string;
  /** An IP range, or a name pattern: `*`, `*.shop.example` or `shop.example`. */
  readonly host: Range | string;
  readonly portMin: number;
  readonly portMax: number;
}

/** The lists are bounded, because every new host is matched against all rules. */
const RULES_MAX = 256;
const PORT_MAX = 65_535;
const WITH_PORTS = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5})(?:-(\d{1,5}))?)?$/;
const NAME = /^(?:\*\.)?(?:[\w-]+\.)*[\w-]*[a-z_-][\w-]*\.?$/i;
/** The prefix length of an IPv4-mapped IPv6 address. */
const MAPPED_BITS = 96;

function rangeOf(text: string): Range | undefined {
  const [, base = '', digits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = addressOf(base);
  if (address === undefined) return undefined;
  const bitsMax = 8 * address.toByteArray().length;
  const isMapped = address.kind() === 'ipv4' && isIP(base) === 6;
  const bits = digits === undefined ? bitsMax : Number(digits) - (isMapped ? MAPPED_BITS : 0);
  return bits >= 0 && bits <= bitsMax ? [address, bits] : undefined;
}

function patternOf(text: string): string | undefined {
  if (text === '*') return text;
  // Rejects an IP address in an unusual notation, which would pass as a name and never match.
  if (!NAME.test(text) || isIP(normalizeHost(text)) !== 0) return undefined;
  return text.toLowerCase().replace(/\.$/, '');
}

function ruleOf(text: string): Rule | undefined {
  const [, bracketed, bare, from, to = from] = WITH_PORTS.exec(text) ?? [];
  const host = rangeOf(bracketed ?? bare ?? text) ?? patternOf(bare ?? '');
  const portMin = Number(from ?? 1);
  const portMax = Number(to ?? PORT_MAX);
  const arePorts = portMin >= 1 && portMin <= portMax && portMax <= PORT_MAX;
  return host !== undefined && arePorts ? { text, host, portMin, portMax } : undefined;
}

/** Parses a list that has passed `egressProblems`. */
export function rulesOf(list: string): readonly Rule[] {
  return itemsOf(list).flatMap((text) => ruleOf(text) ?? []);
}

const LISTS = ['allow', 'deny', 'dangerousAllow'] as const;

export function egressProblems(
  lists: Readonly<Record<(typeof LISTS)[number], string>>,
): readonly string[] {
  return LISTS.flatMap((key) => {
    const texts = itemsOf(lists[key]);
    // Rejects a value such as ",", so that a script with unset variables cannot disable a list.
    if (texts.length === 0 && lists[key] !== '') {
      return [`egress.${key} must be empty or have entries, not only commas and spaces`];
    }
    if (texts.length > RULES_MAX) {
      return [`egress.${key} must have at most ${RULES_MAX} entries, not ${texts.length}`];
    }
    // `dangerousAllow` takes only IP ranges: the owner of a DNS name could point it at the cloud's
    // metadata service.
    const takesNames = key !== 'dangerousAllow';
    const wrong = texts.find((text) => {
      const rule = ruleOf(text);
      return rule === undefined || (!takesNames && typeof rule.host === 'string');
    });
    if (wrong === undefined) return [];
    const examples = `${takesNames ? 'shop.example, *.shop.example:443, ' : ''}10.0.0.7, 10.0.0.0/8:8000-8999 or [fd00::/8]:80`;
    return [
      `egress.${key} must have entries such as ${examples}, not ${JSON.stringify(wrong.slice(0, 80))}`,
    ];
  });
}

export function hasAllPorts({ portMin, portMax }: Rule): boolean {
  return portMin === 1 && portMax === PORT_MAX;
}

export function hasPort({ portMin, portMax }: Rule, port: number): boolean {
  return port >= portMin && port <= portMax;
}

/** The first rule that names this port, and the host or one of the addresses. */
export function findRule(
  rules: readonly Rule[],
  { host: name, port }: { readonly host: string; readonly port: number },
  addresses: readonly Address[],
): Rule | undefined {
  return rules.find((rule) => {
    const { host } = rule;
    if (!hasPort(rule, port)) return false;
    if (typeof host !== 'string') return addresses.some((address) => isIn(address, host));
    return host.startsWith('*') ? name.endsWith(host.slice(1)) : name === host;
  });
}
