// The door of access: who a client is, and whether it may have what it asks for (docs/security.md).

export { actingAs } from './acting.ts';
export { RULES } from './table.ts';
