export type { Zones } from './candidates.ts';
export { conflictOf, differencesOf, validateAddressList } from './declared.ts';
export { LeaderPreference } from './leader-preference.ts';
export { Management } from './management.ts';
export { Members } from './members.ts';
export { noSuchMember } from './next-step.ts';
export { type PlanTiming, timingFor } from './plan.ts';
export type { MembershipOutcome, MembershipRequest, ProbeResult } from './types.ts';
