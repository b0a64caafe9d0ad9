// Services that are slow, fail, hang or collapse, with default settings, beside dtm on Redis.
// docs/internals/benchmarks.md has the method.
//
//   npm run bench -- slow-services
//   npm run bench -- slow-services --scenarios crowd --protocols grpc

import { conditions, conditionsLine } from '../lib/conditions.ts';
import { collapse } from './collapse.ts';
import { crowd, retryStorm } from './crowd.ts';
import { hangingRoute } from './hanging-route.ts';
import { type Options, readOptions, type ScenarioName } from './options.ts';
import { rate } from './rate.ts';
import { AUTHORITY_FILE } from './stage.ts';
import { steadyErrors } from './steady-errors.ts';

const SCENARIOS: Readonly<Record<ScenarioName, (options: Options) => Promise<void>>> = {
  rate,
  crowd,
  'retry-storm': retryStorm,
  'hanging-route': hangingRoute,
  collapse,
  'steady-errors': steadyErrors,
};

const options = readOptions();
// For the nodes, which call the HTTPS service.
process.env['NODE_EXTRA_CA_CERTS'] = AUTHORITY_FILE;
console.log(conditionsLine(conditions()));
for (const name of options.scenarios) {
  console.log(`\n${name}`);
  await SCENARIOS[name](options);
}
