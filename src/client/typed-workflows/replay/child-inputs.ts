// Checks the input of a child workflow that is not on record yet. Pure.

import { type Origin, originsOf, transformedAgain } from '../../core/changed-values.ts';
import { UsageError } from '../../core/errors.ts';
import { checkUnmasked } from '../../core/masked-secrets.ts';
import type { Workflow } from '../definition.ts';
import { checkInputSync } from '../validation.ts';
import { fromJson } from '../wire.ts';
import type { FlowHost } from './host.ts';

/** `json` was written from `input`. @throws UsageError */
type ChildInputCheck = (child: Workflow, input: unknown, json: string, what?: string) => void;

export function childInputCheck(host: FlowHost): ChildInputCheck {
  let origins: ReadonlyMap<unknown, Origin> | undefined;
  return (child, input, json, what = 'the input') => {
    checkInputSync(child, json, what);
    if (!host.isLive()) return;
    checkUnmasked(input, json, what);
    if (child.input === undefined || host.workflow.input === undefined) return;
    origins ??= originsOf(host.input, fromJson(host.inputJson));
    const origin = origins.get(input);
    const path = origin && transformedAgain(child.input, origin, fromJson(json));
    if (path !== undefined)
      throw new UsageError(
        `the schema of workflow ${child.name} would transform ${what} a second time (input${path}). Convert the value back, or give that workflow a schema without the transform`,
      );
  };
}
