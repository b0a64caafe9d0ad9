// Finds a step whose code assigns a variable of its workflow. A replay skips the code, so the workflow
// would go on with the variable's initial value, such as an amount of 0. Pure.

import {
  isGroup,
  isName,
  isProperty,
  itemsOf,
  namesIn,
  parametersOf,
  type Token,
  tokensOf,
} from '../../core/function-source.ts';

type Tokens = readonly Token[];
/** The variables in scope, and whether each is an array, a map or a set. */
type Scope = ReadonlyMap<string, boolean>;

const DECLARATIONS: readonly Token[] = ['let', 'const', 'var'];
/** `??=` and `||=` are left out: they fill a cache, which the next step fills again. */
const ASSIGNMENT = /^(?:(?:\*\*|[-+*/%&|^])?=|\+\+|--)$/;
const MUTATORS: readonly Token[] = ['push', 'unshift', 'splice', 'set', 'add'];

/** The first variable that a step assigns, and that other code of the workflow uses. */
export function lostVariableIn(run: (...args: never[]) => unknown): string | undefined {
  const tokens = tokensOf(run);
  const parameters = parametersOf(tokens);
  const flow = parameters[0]?.[0];
  const all = namesIn(tokens);

  const search = (block: Tokens, outer: Scope): readonly string[] => {
    const scope = new Map([...outer, ...declaredIn(block)]);
    return block.flatMap((token, at) => {
      if (typeof token === 'string') return [];
      const isStep = block[at - 3] === flow && block[at - 1] === 'step' && token.open === '(';
      if (!isStep) return search(token.tokens, scope);
      const code = itemsOf(token.tokens)[1] ?? [];
      const inside = namesIn(code);
      // One occurrence outside the step is the declaration.
      const isUsedOutside = (name: string): boolean => count(all, name) > count(inside, name) + 1;
      return assignedBy(code, scope).filter((name) => scope.has(name) && isUsedOutside(name));
    });
  };
  return search(tokens, new Map(namesIn(parameters.flat()).map((name) => [name, false])))[0];
}

/** For code whose surroundings are unknown: a variable from outside that it gives a new value. */
export function overwrittenBy(code: (...args: never[]) => unknown): string | undefined {
  const tokens = tokensOf(code);
  const own = boundIn(tokens);
  const search = (block: Tokens): readonly string[] =>
    block.flatMap((token, at) => {
      if (typeof token === 'object') return search(token.tokens);
      return isName(token) && !isProperty(block, at) && block[at + 1] === '=' ? [token] : [];
    });
  return search(tokens).find((name) => !own.includes(name));
}

function count(names: readonly string[], name: string): number {
  return names.filter((one) => one === name).length;
}

/** What a block declares itself. */
function declaredIn(block: Tokens): readonly (readonly [string, boolean])[] {
  let isInDeclaration = false;
  return block.flatMap((token, at) => {
    if (token === ';') isInDeclaration = false;
    if (DECLARATIONS.includes(token)) isInDeclaration = true;
    else if (token !== ',' || !isInDeclaration) return [];
    const [target = '', , value, type] = block.slice(at + 1, at + 5);
    const isCollection =
      isGroup(value, '[') || (value === 'new' && ['Map', 'Set'].includes(type as string));
    return namesIn([target]).map((name) => [name, isCollection] as const);
  });
}

/** Every name that the code may declare, at any depth. */
function boundIn(block: Tokens): readonly string[] {
  const nested = block.flatMap((token, at) => {
    const [before, after] = [block[at - 1], block[at + 1]];
    if (after === '=>') return namesIn([token]);
    if (typeof token === 'string') return [];
    const isHead =
      isGroup(after, '{') && !['if', 'for', 'while', 'switch'].includes(before as string);
    return isHead && token.open === '(' ? namesIn(token.tokens) : boundIn(token.tokens);
  });
  return [...declaredIn(block).map(([name]) => name), ...nested];
}

function assignedBy(code: Tokens, scope: Scope): readonly string[] {
  const search = (block: Tokens): readonly string[] =>
    block.flatMap((token, at) => {
      const [before, after] = [block[at - 1], block[at + 1]];
      if (typeof token === 'string') {
        const isVariable = isName(token) && !isProperty(block, at);
        return isVariable && isChanged(block, at, scope.get(token) === true) ? [token] : [];
      }
      const [target, copied] = [token.tokens[0], block[at - 3] === 'Object' && before === 'assign'];
      if (copied && isName(target)) return [target, ...search(token.tokens)];
      const isPattern = after === '=' && !isName(before) && !isGroup(before, '([');
      return isPattern ? targetsOf(token.tokens) : search(token.tokens);
    });
  const own = boundIn(code);
  return search(code).filter((name) => !own.includes(name));
}

/** The variables that a destructuring assignment sets. */
function targetsOf(pattern: Tokens): readonly string[] {
  return itemsOf(pattern).flatMap((item) => namesIn(item.slice(item.indexOf(':') + 1)).slice(0, 1));
}

/** Whether the variable at `at`, or a part of it, is assigned. */
function isChanged(block: Tokens, at: number, isCollection: boolean): boolean {
  const before = block[at - 1];
  if (before === '++' || before === '--') return true;
  let end = at + 1;
  while (block[end] === '.' || isGroup(block[end], '[')) end += block[end] === '.' ? 2 : 1;
  const next = block[end];
  if (typeof next === 'string') return ASSIGNMENT.test(next);
  return isCollection && isGroup(next, '(') && MUTATORS.includes(block[end - 1] ?? '');
}
