// The settings that say who may do what.

import { flag } from '../values.ts';
import { ACCESS_SETTINGS } from './access.ts';

export const SECURITY_SECTIONS = {
  security: {
    ...ACCESS_SETTINGS,
    insecurePeers: flag(
      false,
      'Allows listen.peerHost to be an address that other machines can reach, although nodes talk in plaintext.',
    ),
  },
} as const;
