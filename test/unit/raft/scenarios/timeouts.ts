// The election timeout and the heartbeat interval of scenarios, in milliseconds.

export const ET = 1_000;
export const HEARTBEAT = 125;
