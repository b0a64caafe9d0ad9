// The door of calling participants.

export { isCallOfNode } from './call-headers.ts';
export { outsideContainer, parseCallUrl } from './call-url.ts';
export { ProtocolCaller, type Transports } from './caller.ts';
export { DEFAULT_PARTICIPANTS_CONFIG, type ParticipantsConfig } from './config.ts';
export type { Directory, Instance } from './directory.ts';
export { serviceNames, srvServiceOf } from './dns.ts';
export { PacedReading } from './fair-turns.ts';
export { GrpcCaller, type GrpcCallerPorts } from './grpc-caller.ts';
export { parseGrpcUrl } from './grpc-request.ts';
export { HttpCaller, type HttpCallerPorts } from './http-caller.ts';
export { JsonRpcCaller } from './json-rpc-caller.ts';
export { type JsonLimits, scanJson, topLevelMembers } from './json-scan.ts';
export { NameLookups } from './names.ts';
export { hasComeBack } from './own-calls.ts';
export { addPiece } from './pieces.ts';
export { findPlaces, type NamePorts } from './places.ts';
export { isToItself } from './plain-http-connection.ts';
export type * from './types.ts';
export { EGRESS_REFUSAL } from './types.ts';
