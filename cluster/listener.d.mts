export function listensOn(pid: number, port: number): boolean;
export function isPaused(pid: number): boolean;
export function hasEnded(pid: number): boolean;
