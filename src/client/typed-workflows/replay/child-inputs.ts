// Checks the input of a child workflow that is not on record yet. Pure.

import { transformedAgain } from '../../core/changed-values.ts';
import { UsageError } from '../../core/errors.ts';
import { checkUnmasked } from '../../core/masked-secrets.ts';
import type { Workflow } from '../definition.ts';
import { checkInputSync } from '../validation.ts';
import { fromJson } from '../wire.ts';
import type { FlowHost } from './host.ts';

/** `json` was written from `input`. @throws UsageError */
export function checkChildInput(
  host: FlowHost,
  child: Workflow,
  { input, json }: { readonly input: unknown; readonly json: string },
  what = 'the input',
): void {
  checkInputSync(child, json, what);
  if (!host.isLive()) return;
  checkUnmasked(input, json, what);
  const origin = host.origins?.get(input);
  const path = origin && child.input && transformedAgain(child.input, origin, fromJson(json));
  if (path !== undefined)
    throw new UsageError(
      `the schema of workflow ${child.name} would transform ${what} a second time (input${path}). Convert the value back, or give that workflow a schema without the transform`,
    );
}
