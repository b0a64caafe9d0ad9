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

/** A `shared` object may come from outside the workflow, where a change outlives a replay. */
type Kind = 'collection' | 'own' | 'shared';
/** The variables in scope, each with the block that declares it. */
type Scope = ReadonlyMap<string, { readonly kind: Kind; readonly block: Tokens }>;

interface Change {
  readonly name: string;
  /** Whether the variable keeps its object, of which a part changes. */
  readonly isPartial: boolean;
  readonly field?: string | undefined;
}

export interface LostVariable {
  readonly name: string;
  readonly isCertain: boolean;
}

const DECLARATIONS: readonly Token[] = ['let', 'const', 'var'];
/** `??=` and `||=` are left out: they fill a cache, which the next step fills again. */
const ASSIGNMENT = /^(?:(?:\*\*|[-+*/%&|^])?=|\+\+|--)$/;
/** Those that an expression may follow. */
const KEYWORDS: readonly Token[] = ['return', 'await', 'yield', 'void', 'else', 'do'];
const MUTATORS: readonly Token[] = ['push', 'unshift', 'splice', 'set', 'add'];

/** A variable that a step assigns, and that other code of the workflow uses. */
export function lostVariableIn(run: (...args: never[]) => unknown): LostVariable | undefined {
  const tokens = tokensOf(run);
  const parameters = parametersOf(tokens);
  const flow = parameters[0]?.[0];

  const search = (block: Tokens, outer: Scope): readonly LostVariable[] => {
    const declared = declaredIn(block).map(([name, kind]) => [name, { kind, block }] as const);
    const scope: Scope = new Map([...outer, ...declared]);
    return block.flatMap((token, at) => {
      if (typeof token === 'string') return [];
      const isStep = block[at - 3] === flow && block[at - 1] === 'step' && token.open === '(';
      if (!isStep) return search(token.tokens, scope);
      return functionsIn(itemsOf(token.tokens)[1] ?? []).flatMap((code) => lostBy(code, scope));
    });
  };
  const own = { kind: 'own', block: tokens } as const;
  const lost = search(tokens, new Map(namesIn(parameters.flat()).map((name) => [name, own])));
  return lost.find(({ isCertain }) => isCertain) ?? lost[0];
}

function lostBy(code: Tokens, scope: Scope): readonly LostVariable[] {
  return assignedBy(code, scope).flatMap((change) => {
    const { name, isPartial } = change;
    const variable = scope.get(name);
    // One use outside the step is the declaration.
    if (variable === undefined || usesOf(change, variable.block) <= usesOf(change, code) + 1)
      return [];
    return [{ name, isCertain: !isPartial || variable.kind !== 'shared' }];
  });
}

function isFunction(tokens: Tokens): boolean {
  return tokens.includes('=>') || tokens.includes('function');
}

/** The rest of a step's argument, as in `charge(count++)`, runs in every replay. */
function functionsIn(tokens: Tokens): readonly Tokens[] {
  if (isFunction(tokens)) return [tokens];
  return tokens.flatMap((token) =>
    typeof token === 'string' ? [] : itemsOf(token.tokens).flatMap(functionsIn),
  );
}

/** Counts the places that may read what has changed. */
function usesOf(change: Change, block: Tokens, open = ''): number {
  const { name, field } = change;
  let count = 0;
  for (const item of itemsOf(block)) {
    const hasKey = open === '{' && item[1] === ':';
    // A minifier gives a callback's variables the names of outer ones.
    if ((open === '(' || hasKey) && isFunction(item) && boundIn(item).includes(name)) continue;
    for (const [at, token] of item.entries()) {
      if (typeof token === 'object') count += usesOf(change, token.tokens, token.open);
      if (token !== name || (hasKey && at === 0) || isProperty(item, at)) continue;
      if (field === undefined || (fieldAt(item, at) ?? field) === field) count += 1;
    }
  }
  return count;
}

/** The field that is taken from the variable at `at`. A method is none, because it may use any. */
function fieldAt(block: Tokens, at: number): string | undefined {
  const [field, next] = [block[at + 2], block[at + 3]];
  return isProperty(block, at + 2) && isName(field) && !isGroup(next, '(') ? field : undefined;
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

/** What a block declares itself. */
function declaredIn(block: Tokens): readonly (readonly [string, Kind])[] {
  let isInDeclaration = false;
  return block.flatMap((token, at) => {
    if (token === ';') isInDeclaration = false;
    if (DECLARATIONS.includes(token)) isInDeclaration = true;
    else if (token !== ',' || !isInDeclaration) return [];
    const [target = '', , value, type] = block.slice(at + 1, at + 5);
    return namesIn([target]).map((name) => [name, kindOf(value, type)] as const);
  });
}

function kindOf(value: Token | undefined, type: Token | undefined): Kind {
  if (isGroup(value, '[') || (value === 'new' && (type === 'Map' || type === 'Set')))
    return 'collection';
  return isGroup(value, '{') || value === 'await' || value === 'yield' ? 'own' : 'shared';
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

function assignedBy(code: Tokens, scope: Scope): readonly Change[] {
  const search = (block: Tokens): readonly Change[] =>
    block.flatMap((token, at) => {
      const [before, after] = [block[at - 1], block[at + 1]];
      if (typeof token === 'string') {
        if (!isName(token) || isProperty(block, at)) return [];
        if (!isChanged(block, at, scope.get(token)?.kind === 'collection')) return [];
        const isPartial = after === '.' || isGroup(after, '[');
        return [{ name: token, isPartial, field: fieldAt(block, at) }];
      }
      const [target] = token.tokens;
      const isCopy = block[at - 3] === 'Object' && before === 'assign';
      if (isCopy && isName(target) && itemsOf(token.tokens)[0]?.every(isPath) === true)
        return [{ name: target, isPartial: true }, ...search(token.tokens)];
      const isPattern = after === '=' && !isName(before) && !isGroup(before, '([');
      if (!isPattern) return search(token.tokens);
      return targetsOf(token.tokens).map((name) => ({ name, isPartial: false }));
    });
  const own = boundIn(code);
  return search(code).filter(({ name }) => !own.includes(name));
}

function isPath(token: Token): boolean {
  return token === '.' || isName(token) || isGroup(token, '[');
}

/** The variables that a destructuring assignment sets. */
function targetsOf(pattern: Tokens): readonly string[] {
  return itemsOf(pattern).flatMap((item) => namesIn(item.slice(item.indexOf(':') + 1)).slice(0, 1));
}

/** Whether the variable at `at`, or a part of it, is assigned. */
function isChanged(block: Tokens, at: number, isCollection: boolean): boolean {
  const [operand, before] = [block[at - 2], block[at - 1]];
  // Without semicolons, the operator may end the line before.
  const isPostfix = isGroup(operand, '[') || (isName(operand) && !KEYWORDS.includes(operand));
  if ((before === '++' || before === '--') && !isPostfix) return true;
  let end = at + 1;
  while (block[end] === '.' || isGroup(block[end], '[')) end += block[end] === '.' ? 2 : 1;
  const next = block[end];
  if (typeof next === 'string') return ASSIGNMENT.test(next);
  return isCollection && isGroup(next, '(') && MUTATORS.includes(block[end - 1] ?? '');
}
