// Finds a write that a handler builds as a statement of its own. Prisma, Drizzle, Kysely and Knex send a
// query only when it is awaited, so the barrier would record a debit that has not happened. Pure.

import {
  isGroup,
  namesIn,
  parametersOf,
  type Token,
  tokensOf,
} from '../../core/function-source.ts';

type Handler = (...args: never[]) => unknown;

/** Whole names, because an extension such as `createWithAudit` may send its query at once. */
const WRITE =
  /^(?:insert(?:Into)?|update(?:Table)?|upsert|del|delete(?:From)?|create|increment|decrement|merge(?:Into)?|\$executeRaw(?:Unsafe)?)(?:Many)?(?:AndReturn)?$/;
const DECLARES = new Set<Token | undefined>(['const', 'let', 'var', 'function', 'catch', 'using']);
const TAKES_CONDITION = new Set<Token | undefined>(['if', 'for', 'await', 'while', 'switch']);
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
  const body = tokens.at(-1);
  const isPlain = typeof handle === 'string' && !rebinds(isGroup(body) ? body.tokens : [], handle);
  const [write] = isPlain ? writesIn(tokens, handle, false) : [];
  if (known.size < SOURCES_MAX) known.set(source, write);
  return write;
}

/** Whether the code may bind the name again, as a variable or a parameter. */
function rebinds(tokens: readonly Token[], name: string): boolean {
  return tokens.some((token, at) => {
    const [before, after] = [tokens[at - 1], tokens[at + 1]];
    const isParameters = isGroup(token, '(') && isGroup(after, '{') && !TAKES_CONDITION.has(before);
    const isListed = before === ',' && after === '=';
    const binds = DECLARES.has(before) || after === '=>' || isParameters || isListed;
    if (binds && namesIn([token]).includes(name)) return true;
    return isGroup(token) && rebinds(token.tokens, name);
  });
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
