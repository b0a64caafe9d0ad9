// The door of delivering the events of web hooks.

export type { WebhookReceiver } from './delivery.ts';
export { WebhookDispatcher } from './dispatcher.ts';
