export { Members } from './members.ts';
export { noSuchMember } from './next-step.ts';
export type { MembershipOutcome, MembershipRequest } from './types.ts';
