// The door of the egress policy, which says where nodes may call.

export { listenersOf } from './cluster-ports.ts';
export { Egress } from './egress.ts';
export { guardedConnections, guardedFetch, wholeBody } from './guarded-http.ts';
