// The encoding of commands and outcomes, between nodes and in the log.

export { decodeCommand, encodeCommand, sizeOfCommand } from './command-codec.ts';
export { decodeComparisonResponse, encodeComparisonResponse } from './comparison-codec.ts';
export { decodeOutcomes, encodeOutcomes, type Outcomes } from './outcome-codec.ts';
