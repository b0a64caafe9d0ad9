// The door of calling participants.

export { ProtocolCaller, type Transports } from './caller.ts';
export { DEFAULT_PARTICIPANTS_CONFIG, type ParticipantsConfig } from './config.ts';
export type { Directory, Instance } from './discovery/directory.ts';
export { serviceNames, srvServiceOf } from './discovery/dns.ts';
export { NameLookups } from './discovery/names.ts';
export { findPlaces, type NamePorts } from './discovery/places.ts';
export { PacedReading } from './fair-turns.ts';
export { GrpcCaller, type GrpcCallerPorts } from './grpc/caller.ts';
export { parseGrpcUrl } from './grpc/request.ts';
export { isCallOfNode } from './http/call-headers.ts';
export { outsideContainer, parseCallUrl } from './http/call-url.ts';
export { HttpCaller, type HttpCallerPorts } from './http/caller.ts';
export { JsonRpcCaller } from './http/json-rpc-caller.ts';
export { hasComeBack } from './own-calls.ts';
