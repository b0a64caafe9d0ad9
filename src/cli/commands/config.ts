// assent config: shows effective settings, and changes live ones (those that need no restart).

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { Failure } from '../failure.ts';
import {
  CHANGE_OPTIONS,
  flag,
  integer,
  many,
  optional,
  parsed,
  text,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';
import { timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';

type ChangeResponse = ResponseOf<'POST /v1/settings'>;

const NAME = text('name', 'Setting name, as in docs/configuration.md.');

function valueText(value: string | number | boolean | null): string {
  return value === '' ? '""' : String(value ?? '(not set)');
}

const list = command({
  name: 'config list',
  summary: 'List the effective settings of a node.',
  details: 'By default, only live settings are listed.',
  example: 'transactions.',
  args: { prefix: optional(text('prefix', 'List all settings with this prefix.')) },
  options: { all: flag('Include settings that need a restart.') },
  prints: ['GET /v1/settings'],
  async run({ prefix, all }, { cluster }) {
    const response = await cluster.call('GET /v1/settings', {});
    const settings = response.settings.filter(({ name, live }) =>
      prefix === undefined ? all || live : name.startsWith(prefix),
    );
    return { ...response, settings };
  },
  show: ({ nodeId, version, settings }, view) => [
    settings.length === 0 && 'No matching settings.',
    view.table(settings, {
      name: ({ name }) => name,
      source: ({ source }) => source,
      changes: ({ live }) => (live ? 'live' : 'by restart'),
      value: ({ value }) => valueText(value),
    }),
    '',
    `Node ${nodeId} has version ${version} of the settings.`,
    view.next({ 'Change one': 'config set NAME=VALUE' }),
  ],
});

const get = command({
  name: 'config get',
  summary: 'Print the value of one setting.',
  example: 'logging.level',
  args: { name: NAME },
  prints: ['GET /v1/settings'],
  async run({ name }, { cluster }) {
    const response = await cluster.call('GET /v1/settings', {});
    const settings = response.settings.filter((one) => one.name === name);
    if (settings.length > 0) return { ...response, settings };
    throw new Failure(
      'notFound',
      'NO_SUCH_THING',
      `there is no setting ${JSON.stringify(name)}`,
      'See "assent config list --all".',
    );
  },
  show: ({ settings }) => settings.map(({ value }) => String(value)),
});

function showChanged({ changes, index, version }: ChangeResponse, view: View): Lines {
  if (changes.length === 0) return 'No change: the settings already have these values.';
  if (index !== null)
    return [
      `The settings are now at version ${version}.`,
      view.next({ 'Undo it': `config rollback ${version - 1}` }),
    ];
  return changes.map(({ name, before, after, nodeValue }) => {
    const side = (value: typeof before): string =>
      value === null && nodeValue !== undefined
        ? `${valueText(value)} [${valueText(nodeValue)} on this node]`
        : valueText(value);
    return `${name}: ${side(before)} → ${view.colors.bold(side(after))}`;
  });
}

/**
 * Previews a change, asks for confirmation, and applies it. With `basedOn`, the cluster rejects it
 * if the settings were modified since the preview.
 */
async function change(
  { dryRun, reason }: Values<typeof CHANGE_OPTIONS>,
  session: Session,
  send: (changeFields: {
    reason: string | undefined;
    dryRun?: true;
    basedOn?: number;
  }) => Promise<ChangeResponse>,
): Promise<ChangeResponse> {
  const preview = await send({ reason, dryRun: true });
  if (dryRun || preview.changes.length === 0) return preview;
  await session.confirm(preview, showChanged);
  return send({ reason, basedOn: preview.version });
}

const set = command({
  name: 'config set',
  summary: 'Change live settings on all nodes.',
  example: 'logging.level=debug --reason "looking for a lost call"',
  args: {
    settings: many(
      parsed('setting', 'NAME=VALUE. Several are applied atomically.', 'NAME=VALUE', (arg) => {
        const at = arg.indexOf('=');
        return at < 1 ? undefined : ([arg.slice(0, at), arg.slice(at + 1)] as const);
      }),
    ),
  },
  options: CHANGE_OPTIONS,
  prints: ['POST /v1/settings'],
  run: (input, session) =>
    change(input, session, (changeFields) =>
      session.cluster.call('POST /v1/settings', {
        values: Object.fromEntries(input.settings),
        ...changeFields,
      }),
    ),
  show: showChanged,
});

const unset = command({
  name: 'config unset',
  summary: 'Remove cluster-wide overrides, so that each node uses its own value.',
  example: 'logging.level',
  args: { names: many(NAME) },
  options: CHANGE_OPTIONS,
  prints: ['POST /v1/settings'],
  run(input, session) {
    const values = Object.fromEntries(input.names.map((name) => [name, null]));
    return change(input, session, (changeFields) =>
      session.cluster.call('POST /v1/settings', { values, ...changeFields }),
    );
  },
  show: showChanged,
});

const history = command({
  name: 'config history',
  summary: 'List the versions of the settings, newest first.',
  prints: ['GET /v1/settings/history'],
  run: (_input, { cluster }) => cluster.call('GET /v1/settings/history', {}),
  show: ({ versions }, view) => [
    versions.length === 0 && 'The settings were never changed.',
    versions.map(({ version, timeMs, by, reason, changes }) => [
      `${view.colors.bold(`Version ${version}`)}, ${timeText(timeMs)}, by ${by}${reason && `: ${reason}`}`,
      changes.map(
        ({ name, before, after }) => `  ${name}: ${valueText(before)} → ${valueText(after)}`,
      ),
    ]),
    view.next({ 'Roll back': versions.length > 0 && 'config rollback VERSION' }),
  ],
});

const rollback = command({
  name: 'config rollback',
  summary: 'Restore the values of an earlier version, as a new version.',
  example: '0',
  args: { version: integer('Version to restore. Version 0 sets nothing.', 0) },
  options: CHANGE_OPTIONS,
  prints: ['POST /v1/settings/rollback'],
  run: (input, session) =>
    change(input, session, (changeFields) =>
      session.cluster.call('POST /v1/settings/rollback', {
        version: input.version,
        ...changeFields,
      }),
    ),
  show: showChanged,
});

export const CONFIG_COMMANDS = [list, get, set, unset, history, rollback];
