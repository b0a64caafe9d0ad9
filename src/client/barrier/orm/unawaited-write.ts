// Finds a write that a handler builds as a statement of its own. Prisma, Drizzle, Kysely and Knex send a
// query only when it is awaited, so the barrier would record a debit that has not happened. Pure.

import { isGroup, parametersOf, type Token, tokensOf } from '../../core/function-source.ts';

type Handler = (...args: never[]) => unknown;

const WRITE = /^(?:insert|update|upsert|delete|del$|create|increment|decrement|merge|\$executeRaw)/;
/** These send the query. */
const SENDS = /^(?:execute|then$|catch$|finally$|asCallback$|stream$|pipe$|run$)/;

/** Closures share their source, so a program has few entries. */
const SOURCES_MAX = 10_000;
const known = new Map<string, string | undefined>();

/** The method of such a write on the handler's first parameter, or undefined. */
export function unawaitedWriteIn(handler: Handler): string | undefined {
  const source = String(handler);
  if (known.has(source)) return known.get(source);
  const tokens = tokensOf(handler);
  const handle = parametersOf(tokens)[0]?.[0];
  const [write] = typeof handle === 'string' ? writesIn(tokens, handle, false) : [];
  if (known.size < SOURCES_MAX) known.set(source, write);
  return write;
}

function writesIn(tokens: readonly Token[], handle: string, isBlock: boolean): readonly string[] {
  return tokens.flatMap((token, at) => {
    if (typeof token === 'object') return writesIn(token.tokens, handle, token.open === '{');
    const before = tokens[at - 1] ?? ';';
    const startsStatement = isBlock && (before === ';' || before === 'else' || isGroup(before));
    if (token !== handle || !startsStatement) return [];
    const methods: string[] = [];
    let end = at + 1;
    for (; tokens[end] === '.' || isGroup(tokens[end], '('); end += tokens[end] === '.' ? 2 : 1) {
      const name = tokens[end + 1];
      if (tokens[end] === '.' && typeof name === 'string' && isGroup(tokens[end + 2], '('))
        methods.push(name);
    }
    const isWhole = (tokens[end] ?? ';') === ';' && !methods.some((name) => SENDS.test(name));
    return isWhole ? methods.filter((name) => WRITE.test(name)) : [];
  });
}
