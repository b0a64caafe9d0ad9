// Distinguishes a service's own response from a gateway's error or login page (docs/internals/protocol.md
// §4.4, §12.44). Pure.

const DTM_RESULT = /^\{.*?"dtm_result"\s*:\s*"(SUCCESS|FAILURE|ONGOING)"/s;
/** dtm's libraries end an error's text with FAILURE or ONGOING. */
const TRAILING_KEYWORD = /(?:^|[\s:])(FAILURE|ONGOING)$/;
const TRAILING_KEYWORD_OF_MESSAGE =
  /^\{.*?"(?:message|error)"\s*:\s*"(?:(?:[^"\\]|\\.)*[ :])?(FAILURE|ONGOING)"/s;
const HTML_PAGE = /^(?=<)(?:.*<(?:!doctype html|html)|<(?:head|body|meta|script|form))[\s>]/is;
/** The searches take quadratic time at worst. */
const SEARCHED_LENGTH_MAX = 4096;

/** The result that a service itself has put into a response with an error status. */
export function dtmResultInError(status: number, text: string): string | undefined {
  const beginning = text.slice(0, SEARCHED_LENGTH_MAX);
  const stated = DTM_RESULT.exec(beginning)?.[1];
  if (stated !== undefined) return stated;
  // Frameworks respond to a handler's errors with these statuses.
  if ((status !== 500 && status !== 400) || isPage(text)) return undefined;
  return (TRAILING_KEYWORD_OF_MESSAGE.exec(beginning) ?? TRAILING_KEYWORD.exec(text))?.[1];
}

/** The redirects that led a call to the address that responded. */
export interface Redirection {
  /** The URL of the call, with its query. */
  readonly from: URL;
  readonly to: URL;
  /** A POST became a GET. */
  readonly lostBody: boolean;
  /** All redirects were 307 or 308, which ask for the same request again. */
  readonly isRepeated: boolean;
}

/** Whether the response after a redirect is the service's, and not a login page. */
export function isResponseToCall(redirection: Redirection, text: string): boolean {
  if (DTM_RESULT.test(text.slice(0, SEARCHED_LENGTH_MAX))) return true;
  if (redirection.lostBody || isPage(text)) return false;
  const { from, to } = redirection;
  const keptIds = ['gid', 'branch_id', 'op'].every(
    (id) => from.searchParams.get(id) === to.searchParams.get(id),
  );
  if (keptIds && pathOf(from) === pathOf(to)) return true;
  return (
    (keptIds || redirection.isRepeated) &&
    /^(?:$|[{[]|(?:null|SUCCESS|FAILURE|ONGOING)$)/.test(text)
  );
}

/** Unlike `isPage`, not XML, which a service may send. */
export function isHtmlPage(text: string): boolean {
  return HTML_PAGE.test(text.slice(0, SEARCHED_LENGTH_MAX));
}

function isPage(text: string): boolean {
  return text.startsWith('<');
}

function pathOf({ pathname }: URL): string {
  return pathname.endsWith('/') ? pathname.slice(0, -1) : pathname;
}
