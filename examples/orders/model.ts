// What the workflow and the services agree on.

// excerpt: model
import { z } from 'zod';

export const Order = z.object({ customer: z.string(), item: z.string(), cents: z.int().min(1) });
export const Approval = z.object({ approved: z.boolean() });
export const Payment = z.object({ id: z.int() });

export const PORT = Number(process.env['PORT'] ?? 3000);
/** Where the cluster and the workflow reach this program. */
export const SELF = `http://127.0.0.1:${PORT}`;
// excerpt end
