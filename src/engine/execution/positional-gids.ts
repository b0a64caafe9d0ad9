// Keeps a retried call from starting its work twice. SDKs up to 1.0.0-rc.5 derived a missing gid from
// the position of the start in its call. The ported program passes a gid of its own, and names the
// gid of that position too.
//
// Invariant
//   PX1. Nothing is created while the cluster has, or remembers, another transaction at its position.

import type { DtmOperation } from '../commands/index.ts';
import {
  type OperationResult,
  POSITIONAL_GID_EXISTS,
  type TransactionInput,
} from '../transaction/index.ts';
import { load, type OperationContext } from './creation.ts';
import { rejectionIfRemembered } from './gid-reuse.ts';

function positionalGidOf({ options }: TransactionInput): string | undefined {
  return options.extensions?.positionalGid;
}

/** Runs the operation without its positional gids, which are neither stored nor compared. */
export function withPositionalGidsChecked(
  context: OperationContext,
  request: DtmOperation,
  run: (context: OperationContext, request: DtmOperation) => OperationResult,
): OperationResult {
  if (!('transaction' in request)) return run(context, request);
  if (request.kind === 'prepareStart') {
    const [transaction, start] = [stripped(request.transaction), stripped(request.start)];
    return (
      rejectionOf(context, request.transaction) ??
      rejectionOf(context, request.start) ??
      run(context, { ...request, transaction, start })
    );
  }
  if (positionalGidOf(request.transaction) === undefined) return run(context, request);
  const transaction = stripped(request.transaction);
  return rejectionOf(context, request.transaction) ?? run(context, { ...request, transaction });
}

function rejectionOf(
  context: OperationContext,
  input: TransactionInput,
): OperationResult | undefined {
  const other = positionalGidOf(input);
  if (other === undefined || !isUsed(context, other) || isUsed(context, input.gid))
    return undefined;
  // The position may hold a placeholder, or a transaction that began again under a further gid. So
  // passing that gid is no safe advice.
  const message = `an earlier attempt of this call gave no gid, and has used the gid ${other}. A start under another gid could repeat that work, so let the earlier version of the program finish this call`;
  return { kind: 'error', code: POSITIONAL_GID_EXISTS, message };
}

function isUsed(context: OperationContext, gid: string): boolean {
  return (load(context, gid) ?? rejectionIfRemembered(context.state, gid)) !== undefined;
}

function stripped(input: TransactionInput): TransactionInput {
  if (positionalGidOf(input) === undefined) return input;
  const { extensions: sent, ...options } = input.options;
  const extensions = { ...sent };
  delete extensions.positionalGid;
  const hasExtensions = Object.keys(extensions).length > 0;
  return { ...input, options: hasExtensions ? { ...options, extensions } : options };
}
