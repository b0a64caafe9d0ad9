// Shows the settings, and validates a change before it is proposed.

import { addressText } from '../../base/addresses.ts';
import { itemsOf } from '../../base/parse.ts';
import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import {
  changeSettings,
  SETTINGS_HISTORY,
  type SettingValues,
  settingChanges,
} from '../../engine/admin/index.ts';
import { isInvalidRecipient } from '../../engine/backup/index.ts';
import { settingsDenial } from '../../engine/commands/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import type { ReadableState } from '../../engine/state/index.ts';
import { configProblems } from '../config/checks.ts';
import { type Config, SETTINGS } from '../config/schema.ts';
import { parseSetting, type Setting, type SettingValue } from '../config/values.ts';
import { shownValue } from '../dtm/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';

const NO_OVERRIDES: { readonly version: number; readonly values: SettingValues } = {
  version: 0,
  values: {},
};

export const settingsHandlers = {
  'GET /v1/settings': (_input, { replica, deps }) => settingsView(replica, deps.settings.current),

  'POST /v1/settings': (input, call) =>
    change(input, call, (_state, before) => {
      const values = new Map(Object.entries(before));
      for (const [name, rawValue] of Object.entries(input.values)) {
        const setting = liveSetting(name);
        if (rawValue === null) {
          values.delete(name);
          continue;
        }
        const parsed = parseSetting(rawValue, setting);
        if (!parsed.ok) throw new ApiError('BAD_REQUEST', `${name} ${parsed.problem}`);
        values.set(name, toStoredValue(parsed.value));
      }
      return Object.fromEntries(values);
    }),

  'GET /v1/settings/history': (_input, call) =>
    call.read((state) => {
      const { first, last } = SETTINGS_HISTORY.bounds(state);
      const versions = Array.from({ length: last - first + 1 }, (_, age) =>
        SETTINGS_HISTORY.get(state, last - age),
      )
        .filter((one) => one !== undefined)
        .map(({ version, timeMs, by, reason, changes }) => ({
          version,
          timeMs,
          by,
          reason,
          changes,
        }));
      return { versions };
    }),

  'POST /v1/settings/rollback': (
    { version, reason = `back to version ${version}`, ...rest },
    call,
  ) =>
    change({ ...rest, reason }, call, (state) => {
      const earlier = version === 0 ? NO_OVERRIDES : SETTINGS_HISTORY.get(state, version);
      if (earlier !== undefined) return earlier.values;
      const { first, last } = SETTINGS_HISTORY.bounds(state);
      const kept = last === 0 ? '0' : `0, or from ${first} to ${last}`;
      throw new ApiError('NO_SUCH_THING', `version must be ${kept}, got ${version}`);
    }),
} satisfies Partial<Handlers>;

export function settingsView(
  replica: LocalReplica,
  config: Config,
): ResponseOf<'GET /v1/settings'> {
  const { version, values } = SETTINGS_HISTORY.newest(replica.admin.state) ?? NO_OVERRIDES;
  const settings = [...SETTINGS].map(([name, setting]) => {
    const value = displayValue(valueAt(config, name), setting);
    const fallback = displayValue(setting.default, setting);
    const localSource = value === fallback ? 'default' : 'node';
    const source = name in values ? 'cluster' : localSource;
    const { isLive = false, description } = setting;
    return { name, value, default: fallback, source, live: isLive, description } as const;
  });
  return { nodeId: replica.identity.nodeId, version, settings };
}

async function change(
  { basedOn, reason, dryRun }: Omit<CheckedInputOf<'POST /v1/settings'>, 'values'>,
  call: Call,
  wanted: (state: ReadableState, before: SettingValues) => SettingValues,
): Promise<ResponseOf<'POST /v1/settings'>> {
  const { before, values } = await call.read((state) => {
    const newest = SETTINGS_HISTORY.newest(state) ?? NO_OVERRIDES;
    return { before: newest, values: wanted(state, newest.values) };
  });
  const { version } = before;
  if (basedOn !== undefined && basedOn !== version) {
    throw new ApiError(
      'NOT_POSSIBLE',
      `the settings have changed since the preview, from version ${basedOn} to ${version}; check the change again, and repeat it`,
    );
  }
  const problems = configProblems(call.deps.settings.with(values));
  if (problems.length > 0) throw new ApiError('BAD_REQUEST', problems.join('; '));
  const changes = settingChanges(before.values, values);
  const denial = settingsDenial(call.actor, changes);
  if (denial !== undefined) throw new ApiError('FORBIDDEN', denial);
  for (const recipient of itemsOf(String(values['backup.recipients'] ?? ''))) {
    if (await isInvalidRecipient(recipient))
      throw new ApiError('BAD_REQUEST', `backup.recipients: ${recipient} has a typo`);
  }
  const lockoutReason = await call.deps.authorizer.lockoutReasonOf(
    call.deps.settings.with(values),
    call.request.head,
  );
  if (lockoutReason !== undefined) throw new ApiError('NOT_POSSIBLE', lockoutReason);
  const own = call.deps.settings.with({});
  const shown = changes.map((one) => {
    const setting = SETTINGS.get(one.name);
    return { ...one, nodeValue: setting && displayValue(valueAt(own, one.name), setting) };
  });
  if (dryRun) return { version, changes: shown, index: null };
  const { result, index } = await call.propose(
    changeSettings,
    { basedOn: version, values },
    reason,
  );
  return { version: result, changes: shown, index };
}

/** Returns the setting if it can be changed at runtime ("live"), or else throws. */
function liveSetting(name: string): Setting {
  const setting = SETTINGS.get(name);
  if (setting?.isLive === true) return setting;
  if (setting !== undefined) {
    throw new ApiError(
      'BAD_REQUEST',
      `${name} cannot be changed while a node runs; change it for each node, and restart the node`,
    );
  }
  const live = [...SETTINGS].filter(([, { isLive }]) => isLive).map(([path]) => path);
  const near = live.filter((path) => path.split('.')[0] === name.split('.')[0]);
  throw new ApiError(
    'BAD_REQUEST',
    `there is no setting ${shownValue(name)}; among those that can be changed are ${(near.length > 0 ? near : live).join(', ')}`,
  );
}

function valueAt(config: Config, name: string): SettingValue {
  const [section = '', key = ''] = name.split('.');
  const sections: Readonly<Record<string, Readonly<Record<string, SettingValue>>>> = config;
  return sections[section]?.[key] ?? '';
}

function toStoredValue(value: SettingValue): SettingValues[string] {
  return typeof value === 'object'
    ? value.map((peer) => `${peer.id}=${addressText(peer)}`).join()
    : value;
}

function displayValue(value: SettingValue, { isSecret }: Setting): SettingValues[string] {
  return isSecret === true && value !== '' ? '[redacted]' : toStoredValue(value);
}
