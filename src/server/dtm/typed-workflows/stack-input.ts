// Bounds the stack trace that a typed workflow's worker sends with an exception
// (docs/workflow-protocol.md). A long one is truncated, because rejecting the request would lose
// the record of the attempt.

import { type StackTrace, truncateText } from '../../../engine/transaction/index.ts';

const STACK_BYTES_MAX = 4_096;
const FRAME_BYTES_MAX = 256;

export function traceOf(stack = '', thrownAt = ''): { readonly trace?: StackTrace } {
  if (stack === '') return {};
  const truncated = truncateText(stack, STACK_BYTES_MAX);
  const wholeLines = truncated === stack ? truncated : truncated.replace(/\n[^\n]*$/, '');
  const frame = truncateText(thrownAt.split('\n', 1)[0] ?? '', FRAME_BYTES_MAX);
  return { trace: { stack: wholeLines, thrownAt: frame || undefined } };
}
