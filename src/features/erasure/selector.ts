// Checks what an erasure selects. An empty result is normal after retention, so a selector that
// can match nothing must be an error.

import { labelsOf } from '../../server/dtm/extension-input.ts';
import { checkShownText, printable } from '../../server/dtm/validation.ts';
import { InvalidRequestError } from '../../server/listener/errors.ts';

/** Splits and trims as `assent txn list --label` does. @throws InvalidRequestError */
export function labelsIn(selector: string): readonly string[] {
  const labels = [...new Set(selector.split(',').map((label) => label.trim()))];
  const values = new Map<string, string>();
  for (const label of labels) {
    // A key alone would select the transactions of every customer.
    const [, key, value] = /^([^=]+)=(.+)$/s.exec(label) ?? [];
    if (key === undefined || value === undefined)
      throw new InvalidRequestError(`label must be like key=value, got ${printable(label)}`);
    if (values.has(key))
      throw new InvalidRequestError(
        `label must have ${printable(key)} only once, because all labels must match`,
      );
    values.set(key, value);
  }
  labelsOf(values);
  return labels;
}

/** Only for gids that were not found: an imported one may break the rule. @throws InvalidRequestError */
export function checkMissingGids(gids: readonly string[]): void {
  for (const gid of gids) checkShownText(gid, 'a gid', Number.POSITIVE_INFINITY);
}
