// What a call with an idempotency key must declare, for tests whose subject is something else.

export const ANY_2XX = { success: ['2xx'] } as const;

/** For a call, or for a step of a saga or a message. */
export const WITH_KEY = { idempotency: 'key', outcome: ANY_2XX } as const;
