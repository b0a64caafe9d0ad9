// Marks the calls whose URL a client on another machine has chosen, and that may not go to loopback.

import type { TransactionDefinition, TransactionInput, TransactionOptions } from './types.ts';

export function asRemote(input: TransactionInput): TransactionInput {
  const { options } = input;
  const extensions = { ...options.extensions, isRemote: true } as const;
  return { ...input, options: { ...options, extensions } };
}

export function withRemoteRows<
  Marked extends { readonly options: Pick<TransactionOptions, 'extensions'> },
>(transaction: Marked, rows: readonly number[]): Marked {
  const { options } = transaction;
  const { isRemote, remoteRows = [] } = options.extensions ?? {};
  if (isRemote === true || rows.length === 0) return transaction;
  const extensions = { ...options.extensions, remoteRows: [...remoteRows, ...rows] };
  return { ...transaction, options: { ...options, extensions } };
}

export function isRemoteRow({ options }: TransactionDefinition, row: number): true | undefined {
  const { isRemote, remoteRows } = options.extensions ?? {};
  return isRemote ?? (remoteRows?.includes(row) === true || undefined);
}
