// The leader's check of who may run a command, and the tokens and logins that it checks against.

export { denialOfOperation, runIfAllowed } from './authorization.ts';
export {
  BOOTSTRAP_NAME,
  changeToken,
  hasValidCredentials,
  LOGINS,
  type Login,
  logIn,
  logOut,
  redactedToken,
  revokeLogin,
  TOKENS,
  type Token,
} from './credentials.ts';
