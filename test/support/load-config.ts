// Loads settings from sources that a test writes down.

import { ConfigError, type LoadedConfig, loadConfig } from '../../src/server/config/index.ts';

interface Given {
  readonly yaml?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly flags?: Readonly<Record<string, string>>;
}

export function load({ yaml, environment = {}, flags = {} }: Given): LoadedConfig {
  return loadConfig({
    file: yaml === undefined ? undefined : { name: 'node.yaml', text: yaml },
    environment,
    flags: new Map(Object.entries(flags)),
  });
}

export function problems(given: Given): readonly string[] {
  try {
    load(given);
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
  throw new Error('no problem was found');
}
