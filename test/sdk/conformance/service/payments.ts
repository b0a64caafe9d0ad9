import { adyen, paypal, square, stripe } from '../../../../src/client/index.ts';
import type { PresetAt } from '../language.ts';

export const ANY_2XX = { success: ['2xx'] } as const;

export function presetAt({ provider, url }: PresetAt) {
  return { adyen, paypal, square, stripe }[provider].at(url);
}
