// Tests compose the parts from the parts' own defaults, so those must be what a node runs with.

import { expect, it } from 'vitest';
import { DEFAULT_LOG_CONFIG } from '../../../../src/engine/log/config.ts';
import { DEFAULT_SCHEDULER_CONFIG } from '../../../../src/engine/scheduler/index.ts';
import { DEFAULT_STORE_CONFIG } from '../../../../src/engine/store/index.ts';
import { participantsConfig, replicaConfig } from '../../../../src/server/node/engine-config.ts';
import { DEFAULT_PARTICIPANTS_CONFIG } from '../../../../src/server/participants/index.ts';
import { certificatesWith, configWith } from '../fakes.ts';

it("the parts' defaults equal the defaults of the settings", () => {
  const config = configWith({});
  const { scheduler, store, log } = replicaConfig(config);
  expect(scheduler).toEqual(DEFAULT_SCHEDULER_CONFIG);
  expect(store).toEqual(DEFAULT_STORE_CONFIG);
  expect({ ...DEFAULT_LOG_CONFIG, ...log }).toEqual(DEFAULT_LOG_CONFIG);
  const participants = participantsConfig(config, certificatesWith({}));
  expect({ ...participants, dockerHost: false }).toEqual(DEFAULT_PARTICIPANTS_CONFIG);
});
