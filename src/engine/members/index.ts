// The door of the members: how they are, and changes of members, leader and cluster version.

export { Members } from './members.ts';
export { noSuchMember } from './next-step.ts';
export type { MembershipOutcome, MembershipRequest } from './types.ts';
