// dtm's API requests, independent of the transport. An HTTP, JSON-RPC or gRPC codec parses its
// bytes into a `Raw…` type, validates it (an InvalidRequestError's message is for the client),
// calls a function here, and encodes the `Reply`. Only the error catalogue (listener/errors.ts)
// knows status codes.

export { checkCorrection, checkHeaderChanges, lostRegistration } from './correction-input.ts';
export type { InputLimits } from './input-limits.ts';
export {
  type RawRegistration,
  type RegistrationInput,
  registrationInput,
} from './registration-input.ts';
export { isVisibleRow, leaseView, workflowProgresses } from './shown-rows.ts';
export { TopicRequests } from './topic-requests.ts';
export {
  isTransactionType,
  type RawOptions,
  type RawTransaction,
  TransactionInputs,
  type TransactionRef,
} from './transaction-input.ts';
export {
  type RequestsOptions,
  TransactionRequests,
} from './transaction-requests.ts';
export { signalOf } from './typed-workflows/input.ts';
export { sanitizeGid, shownValue, validateGid } from './validation.ts';
export { RESULT_HINT } from './wait-reply.ts';
