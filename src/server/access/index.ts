export { actingAs, newGidFor } from './acting.ts';
export { Authorizer, actorAt } from './authorizer.ts';
export { HEADERS_MAX, hasBranchCallQuery } from './request-head.ts';
export { NO_ROUTE, ruleOf } from './route-rules.ts';
export {
  cookieOf,
  deriveSecret,
  hashOf,
  newSecret,
  secretOfCookie,
  TOKEN_PREFIX,
} from './secrets.ts';
export { SocketOwners } from './socket-owners.ts';
export { CONSOLE_PAGES, DEV_RULES, RULES } from './table.ts';
