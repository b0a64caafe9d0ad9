import { stripe } from 'assent/client';
import { z } from 'zod';

const StripeId = z.string().regex(/^\w{1,64}$/);
export const Amount = z.object({ seller: StripeId, cents: z.int32().min(1) });
export const Order = Amount.extend({ card: StripeId });
export const Batch = z.array(Amount).max(1_000);
export const Stage = z.enum(['charged', 'credited']);

export const PORT = Number(process.env['PORT'] ?? 3000);
export const SELF = process.env['SELF_URL'] ?? `http://127.0.0.1:${PORT}`;
export const WALLET = process.env['WALLET_URL'] ?? `${SELF}/internal`;
export const STRIPE = process.env['STRIPE_URL'] ?? stripe.url;
