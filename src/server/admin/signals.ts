// Sends an operator's signal to a typed workflow.

import { signalWorkflow } from '../../engine/admin/index.ts';
import { signalOf } from '../dtm/index.ts';
import { inputLimits } from '../dtm/input-defaults.ts';
import type { Handlers } from './call.ts';
import { orBadRequest } from './repairs.ts';

export const signalHandlers = {
  'POST /v1/transactions/{gid}/signal': async ({ gid, reason, ...signal }, call) => {
    const limits = inputLimits(call.deps.settings.current);
    const { name, data } = orBadRequest(() => signalOf(signal.name, signal.data, limits));
    const input = { gid, name, data, rowsMax: limits.rowsMax };
    const { result, index } = await call.propose(signalWorkflow, input, reason);
    return { gid, name, ...result, index };
  },
} satisfies Partial<Handlers>;
