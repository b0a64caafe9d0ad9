// Sends an operator's signal to a typed workflow.

import { SIGNAL } from '../../contract/workflows.ts';
import { signalWorkflow } from '../../engine/admin/index.ts';
import { signalOf } from '../dtm/index.ts';
import { inputLimits } from '../dtm/input-defaults.ts';
import { validated } from '../dtm/schema-input.ts';
import type { Handlers } from './call.ts';
import { orBadRequest } from './repairs.ts';

export const signalHandlers = {
  'POST /v1/transactions/{gid}/signal': async ({ gid, reason, ...signal }, call) => {
    const limits = inputLimits(call.deps.settings.current);
    const { name, data } = orBadRequest(() => signalOf(validated(SIGNAL, signal), limits));
    const input = { gid, name, data, rowsMax: limits.rowsMax };
    const { result, index } = await call.propose(signalWorkflow, input, reason);
    return { gid, name, ...result, index };
  },
} satisfies Partial<Handlers>;
