// Finds and rewrites the seed of a mutant in its source file.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

export interface SeedLiteral {
  readonly name: string;
  readonly seed: number;
  readonly start: number;
  readonly end: number;
}

/** The files that may define mutants, with their text. */
export function mutantSources(): readonly { readonly path: string; readonly text: string }[] {
  return readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' })
    .filter((file) => /^(mutants\/.*|features\/.*\/mutants)\.ts$/.test(file))
    .map((file) => join(import.meta.dirname, file))
    .map((path) => ({ path, text: readFileSync(path, 'utf8') }));
}

/** A mutant is written as `{ name: 'a', knownSeed: 1, … }` or as `mutant('a', …, 1, …)`. */
export function seedLiterals(text: string): readonly SeedLiteral[] {
  const source = ts.createSourceFile('mutants.ts', text, ts.ScriptTarget.Latest, true);
  const literals: SeedLiteral[] = [];
  const visit = (node: ts.Node): void => {
    const [name, seed] = nameAndSeedOf(node);
    if (name && seed && ts.isStringLiteral(name) && ts.isNumericLiteral(seed)) {
      const [start, end] = [seed.getStart(), seed.getEnd()];
      literals.push({ name: name.text, seed: Number(seed.text), start, end });
    }
    node.forEachChild(visit);
  };
  visit(source);
  return literals;
}

function nameAndSeedOf(node: ts.Node): readonly (ts.Node | undefined)[] {
  if (ts.isCallExpression(node) && node.expression.getText() === 'mutant')
    return [node.arguments[0], node.arguments.find(ts.isNumericLiteral)];
  if (!ts.isObjectLiteralExpression(node)) return [];
  const properties = node.properties.filter(ts.isPropertyAssignment);
  return ['name', 'knownSeed'].map(
    (key) => properties.find(({ name }) => name.getText() === key)?.initializer,
  );
}

/** Undefined: `text` does not define this mutant. */
export function withKnownSeed(text: string, name: string, seed: number): string | undefined {
  const literal = seedLiterals(text).find((each) => each.name === name);
  return literal && `${text.slice(0, literal.start)}${seed}${text.slice(literal.end)}`;
}
