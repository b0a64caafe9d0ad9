export * from './calls.ts';
export { type EtcdUrl, type Framework, parseEtcdMembers, parseEtcdUrl } from './etcd-url.ts';
export * from './header-options.ts';
export * from './payloads.ts';
export * from './target-name.ts';
export * from './texts.ts';
export type * from './types.ts';
export * from './words.ts';
