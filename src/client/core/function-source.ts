// Reads the source text of a user's function, for mistakes that would show only after a crash. What it
// finds may forbid something, but never permits it. Pure.

/** A word or an operator, or the tokens between a pair of brackets. A literal is `"`. */
export type Token = string | Group;

export interface Group {
  readonly open: string;
  readonly tokens: Token[];
}

const LEXEME =
  /\s+|\/\/.*|\/\*[\s\S]*?\*\/|"(?:\\[\s\S]|[^"\\])*"|'(?:\\[\s\S]|[^'\\])*'|[\p{ID_Continue}$#]+|\.\.\.|\?\.|=>|[=!]==?|\+\+|--|(?:\*\*|<<|>>>?|&&|\|\||\?\?|[-+*/%&|^<>])=?|[\s\S]/uy;
const REGEX = /\/(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n[])+\/\w*/y;
/** The text of a template, up to its end or its next placeholder. */
const TEMPLATE_TEXT = /(?:\\[\s\S]|\$(?!\{)|[^`\\$])*(?:`|\$\{)?/y;
const NAME = /^[\p{ID_Start}_$]/u;
/** A token after which a slash divides. */
const VALUE = /^(?!return$)(?:[\p{ID_Continue}$#"]|\+\+|--)/u;
const PLACEHOLDER = '${';

export function isName(token: Token | undefined): token is string {
  return typeof token === 'string' && NAME.test(token);
}

export function isGroup(token: Token | undefined, opens = '([{'): token is Group {
  return typeof token === 'object' && opens.includes(token.open);
}

function matchAt(pattern: RegExp, source: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(source)?.[0];
}

export function tokensOf(code: (...args: never[]) => unknown): readonly Token[] {
  const source = String(code);
  const root: Group = { open: '', tokens: [] };
  const parents: Group[] = [];
  let group = root;
  const enter = (open: string): void => {
    const child: Group = { open, tokens: [] };
    group.tokens.push(child);
    parents.push(group);
    group = child;
  };
  for (let at = 0; at < source.length; ) {
    const last = group.tokens.at(-1);
    const followsValue = isGroup(last, '([') || VALUE.test(textOf(last));
    const regex = followsValue ? undefined : matchAt(REGEX, source, at);
    const plain = matchAt(LEXEME, source, at) ?? ' ';
    const isBlank = /^(?:\s|\/[/*])/.test(plain);
    const lexeme = isBlank ? plain : (regex ?? plain);
    at += lexeme.length;
    if (isBlank) continue;
    const resumesTemplate = lexeme === '}' && group.open === PLACEHOLDER;
    if ('([{'.includes(lexeme)) enter(lexeme);
    else if (')]}'.includes(lexeme)) group = parents.pop() ?? root;
    else group.tokens.push(lexeme === regex || /^["'`]/.test(lexeme) ? '"' : lexeme);
    if (lexeme !== '`' && !resumesTemplate) continue;
    const text = matchAt(TEMPLATE_TEXT, source, at) ?? '';
    at += text.length;
    if (text.endsWith(PLACEHOLDER)) enter(PLACEHOLDER);
  }
  return root.tokens;
}

function textOf(token: Token | undefined): string {
  return typeof token === 'string' ? token : '';
}

/** Splits arguments, parameters or elements at their commas. */
export function itemsOf(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const items: Token[][] = [[]];
  for (const token of tokens) {
    if (token === ',') items.push([]);
    else items.at(-1)?.push(token);
  }
  return items;
}

function endsHead(token: Token): boolean {
  return token === '=>' || isGroup(token, '(');
}

export function parametersOf(code: readonly Token[]): readonly (readonly Token[])[] {
  const at = code.findIndex(endsHead);
  const found = code[at];
  return itemsOf(isGroup(found) ? found.tokens : code.slice(at - 1, at));
}

export function isProperty(tokens: readonly Token[], at: number): boolean {
  return tokens[at - 1] === '.' || tokens[at - 1] === '?.';
}

/** The names at any depth, once for each occurrence, without those behind a dot. */
export function namesIn(tokens: readonly Token[]): readonly string[] {
  return tokens.flatMap((token, at) => {
    if (typeof token === 'object') return namesIn(token.tokens);
    return isName(token) && !isProperty(tokens, at) ? [token] : [];
  });
}

/**
 * Whether the function cannot see the argument at `position`, or only picks other fields than `field`
 * from it. False for a bound function, or where the source leaves a doubt.
 */
export function ignoresArgument(
  code: (...args: never[]) => unknown,
  position: number,
  field?: string,
): boolean {
  const tokens = tokensOf(code);
  const names = namesIn(tokens);
  if (String(code).includes('[native code]') || names.includes('arguments')) return false;
  if (!tokens.some(endsHead)) return false;
  const parameters = parametersOf(tokens);
  if (parameters.slice(0, position + 1).some(([first]) => first === '...')) return false;
  const [parameter] = parameters[position] ?? [];
  if (parameter === undefined) return true;
  if (typeof parameter === 'string')
    return names.indexOf(parameter) === names.lastIndexOf(parameter);
  const picked = parameter.tokens;
  return field !== undefined && !picked.some((one) => [field, '...', '"'].includes(textOf(one)));
}
