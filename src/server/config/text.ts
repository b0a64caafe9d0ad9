// Configuration as text: `--print-config`, and the tables of docs/configuration.md.

import { DTM_KEYS, dtmEnvironmentName, isInEnvironment } from './dtm-keys.ts';
import type { LoadedConfig } from './index.ts';
import { SCHEMA, SETTINGS } from './schema.ts';
import { environmentName } from './sources.ts';
import type { Setting } from './values.ts';

function valueText(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (Array.isArray(value)) return JSON.stringify(value);
  return String(value);
}

/** YAML that can be read back, each value with where it was set. Secrets are left out. */
export function printConfig(loaded: LoadedConfig): string {
  const lines: string[] = [];
  for (const [section, settings] of Object.entries(loaded.config)) {
    lines.push(`${section}:`);
    for (const [key, value] of Object.entries(settings as Readonly<Record<string, unknown>>)) {
      const origin = loaded.origins.get(`${section}.${key}`) ?? 'default';
      const isHidden = SETTINGS.get(`${section}.${key}`)?.isSecret === true && value !== '';
      lines.push(
        isHidden
          ? `  # ${key} is secret, and was set by ${origin}`
          : `  ${key}: ${valueText(value)} # ${origin}`,
      );
    }
  }
  return `${lines.join('\n')}\n`;
}

function allowedText(setting: Setting): string {
  switch (setting.kind) {
    case 'integer':
      return `${setting.default < setting.min ? `${setting.default}, ` : ''}${setting.min} … ${setting.max}`;
    case 'fraction':
      return '0.0 … 1.0';
    case 'boolean':
      return 'true, false';
    case 'choice':
      return setting.allowed.join(', ');
    case 'text':
      return 'text';
    case 'peers':
      return 'list';
  }
}

export function settingsTable(includes: (path: string) => boolean): string {
  const lines = ['| key | environment | default | allowed | meaning |', '|---|---|---|---|---|'];
  for (const [section, settings] of Object.entries(SCHEMA)) {
    for (const [key, setting] of Object.entries(settings) as [string, Setting][]) {
      const path = `${section}.${key}`;
      if (!includes(path)) continue;
      const value = valueText(setting.default);
      const live = setting.isLive === true ? ' [Live](#live-settings).' : '';
      lines.push(
        `| \`${path}\` | \`${environmentName(path)}\` | \`${value}\` | ${allowedText(setting)} | ${setting.description}${live} |`,
      );
    }
  }
  return lines.join('\n');
}

export function dtmKeysTable(): string {
  const lines = ["| dtm's key | environment | here |", '|---|---|---|'];
  for (const entry of DTM_KEYS) {
    const here = entry.kind === 'sets' ? `sets \`${entry.path}\`` : `no effect: ${entry.because}`;
    const variable = isInEnvironment(entry) ? `\`${dtmEnvironmentName(entry.key)}\`` : 'none';
    lines.push(`| \`${entry.key}\` | ${variable} | ${here} |`);
  }
  return lines.join('\n');
}
