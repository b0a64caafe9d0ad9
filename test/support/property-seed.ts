// Property tests try the same inputs in every run, so that chance fails no change. PROPERTY_SEED chooses others.

import fc from 'fast-check';

const text = process.env['PROPERTY_SEED'] ?? '1';
if (!/^\d{1,9}$/.test(text)) {
  throw new Error(`PROPERTY_SEED must be a whole number of up to nine digits, is "${text}"`);
}
fc.configureGlobal({ seed: Number(text) });
