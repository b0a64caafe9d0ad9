export * from './calls.ts';
export type * from './durable.ts';
export * from './header-options.ts';
export * from './payloads.ts';
export * from './service-url.ts';
export * from './target-name.ts';
export * from './texts.ts';
export type * from './types.ts';
export * from './words.ts';
