// The settings of the section `security` that say who may ask a node for what (docs/security.md).

import { choice } from '../values.ts';

export const ACCESS_SETTINGS = {
  profile: choice(
    ['open', 'strict'],
    'open',
    "With open, dtm's routes and the metrics need no credentials, and programs on the machine of the node are admins. With strict, everything but the probes needs credentials.",
  ),
} as const;
