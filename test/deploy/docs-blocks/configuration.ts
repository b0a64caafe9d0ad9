// Gives each block of configuration or data to the program that reads it.

import { parse, stringify } from 'yaml';
import { parseEntries } from '../../../src/server/participants/credentials/entries.ts';
import { load } from '../../support/load-config.ts';
import { Manifests } from '../helm-chart/chart.ts';
import { nginxConfig } from '../proxies/nginx.ts';
import { tool } from '../tools.ts';
import { complaintsOf, oneByOne, write } from './sources.ts';

/** Pages write `…` for a secret that the reader makes. */
const withSecrets = (text: string): string => text.replaceAll('…', '0123456789abcdef'.repeat(4));

function problemsOfSettings(yaml: string): readonly string[] {
  return load({ yaml: withSecrets(yaml) }).warnings;
}

export const checkYaml = oneByOne((text, { comment }) => {
  if (comment === 'credentials file') {
    const entries = parseEntries(text);
    return typeof entries === 'string' ? [entries] : [];
  }
  if (comment !== 'helm values') return problemsOfSettings(text);
  const values = parse(text) as { readonly settings?: object };
  new Manifests(values).get('StatefulSet');
  return values.settings === undefined ? [] : problemsOfSettings(stringify(values.settings));
});

/** A block that starts with `location` goes into a server, and any other block into `http`. */
export const checkNginx = oneByOne((text, _block, folder) => {
  const inServer = `server { listen unix:${folder}/socket; ${text}\n}`;
  write(folder, 'nginx.conf', nginxConfig(text.startsWith('location') ? inServer : text));
  return complaintsOf(
    [tool('nginx'), '-tq', '-p', folder, '-c', 'nginx.conf', '-e', 'stderr'],
    folder,
  );
});

/** A block has one value, or several that each start in the first column. */
export const checkJson = oneByOne((text) => {
  for (const value of text.split(/\n(?=[[{])/)) JSON.parse(value);
  return [];
});
