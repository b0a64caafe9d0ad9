// The schema of the suite's `Checked`.

import { z } from 'zod';
import type { Checked } from '../language.ts';

export const CHECKED = z
  .unknown()
  .refine(
    (value) => ((Object(value) as Checked).validUntil ?? Infinity) > Date.now(),
    'it has expired',
  );
