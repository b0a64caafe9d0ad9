export type { EndpointName, InputOf, ResponseOf } from '../../../src/contract/index.ts';
export { href, navigate, pagePath, pathPrefix, useParams } from './address.ts';
export { ApiError, call } from './call.ts';
export { useNow } from './clock.ts';
export { useConnection } from './events.ts';
export { searchPrefixOf } from './gid-prefix.ts';
export { type Permission, useDenial, useIdentity } from './identity.ts';
export { refresh, useRead } from './reads.ts';
