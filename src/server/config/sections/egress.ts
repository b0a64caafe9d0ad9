// The settings that say where nodes may call.

import { choice, live, text } from '../values.ts';

export const EGRESS_SECTIONS = {
  egress: {
    allow: live(
      text(
        '',
        'If this is not empty, nodes call only what it names. It is a list of hosts and ranges, each with ports or without: `*.shop.example:443, 10.0.0.0/8:8000-8999, [fd00::/8]:80`.',
      ),
    ),
    deny: live(
      text('', 'What nodes do not call, even if `egress.allow` names it. It has the same form.'),
    ),
    dangerousAllow: live(
      text(
        '',
        'Addresses and ranges that may be called although they are link-local, reserved, or the metadata service of a cloud.',
      ),
    ),
    mode: live(
      choice(
        ['enforce', 'audit'],
        'enforce',
        'With `audit`, what the two lists or the rule for loopback forbid is logged and counted, and is called all the same.',
      ),
    ),
  },
} as const;
