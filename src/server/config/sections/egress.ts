// The settings that say where nodes may call.

import { choice, live, text } from '../values.ts';

export const EGRESS_SECTIONS = {
  egress: {
    allow: live(
      text(
        '',
        'Allowlist against SSRF: if set, nodes call only these hosts and CIDR ranges, each with optional ports: `*.shop.example:443, 10.0.0.0/8:8000-8999, [fd00::/8]:80`.',
      ),
    ),
    deny: live(text('', 'Denylist in the same form. It overrides `egress.allow`.')),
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
        'With `audit`, calls that the two lists or the loopback rule forbid are logged and counted, but still made.',
      ),
    ),
  },
} as const;
