// The door of tracing.

export { Tracing } from './tracing.ts';
