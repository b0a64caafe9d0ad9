// CLI errors: a stable code, a message, a hint and an exit code.

export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  unreachable: 3,
  unavailable: 4,
  unhealthy: 5,
  notFound: 6,
  notPossible: 7,
  partly: 8,
  forbidden: 9,
  notConfirmed: 10,
  outcomeUnknown: 11,
  interrupted: 130,
} as const;

export type Exit = keyof typeof EXIT;

/** An error that the CLI reports to the user, and that decides its exit code. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly exit: Exit;
  /** The error code: from docs/reference/errors.md if a node responded, and otherwise from docs/reference/cli.md. */
  readonly code: string;
  readonly hint: string | null;

  constructor(exit: Exit, code: string, message: string, hint: string | null = null) {
    super(message);
    this.exit = exit;
    this.code = code;
    this.hint = hint;
  }

  /** Whether the failure may end when a node is back or a leader is elected. */
  get isTransient(): boolean {
    return this.exit === 'unreachable' || this.exit === 'unavailable';
  }
}

export function usageFailure(message: string, hint: string | null = null): Failure {
  return new Failure('usage', 'USAGE', message, hint);
}

export function interruption(hint: string | null = null): Failure {
  return new Failure('interrupted', 'INTERRUPTED', 'the command was interrupted', hint);
}

export function fileFailure(path: string, error: unknown): Failure {
  if (error instanceof Failure) return error;
  return new Failure('failed', 'FILE', `${path} cannot be used: ${messageOf(error)}`);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

const BY_STATUS: Readonly<Record<number, readonly [exit: Exit, hint?: string]>> = {
  400: ['usage'],
  401: ['forbidden', 'Put a token into ASSENT_TOKEN, or use --token-file, or --cert and --key.'],
  403: ['forbidden', '"assent whoami" shows your identity and permissions.'],
  404: ['notFound'],
  413: ['usage'],
  421: ['forbidden'],
  422: ['notPossible'],
  429: ['unavailable'],
  503: ['unavailable', '"assent member list" shows which nodes are up, even without a leader.'],
  504: ['outcomeUnknown', 'Check before you retry: "assent audit list" shows what was done.'],
};

const OPTIONS_BY_FIELD = new Map([
  ['errorKind', '--error'],
  ['statuses', '--status'],
  ['gidPrefix', '--gid-prefix'],
  ['labels', '--label'],
  ['attemptsMin', '--attempts'],
  ['ratePerSecond', '--rate'],
  ['payloadBase64', '--payload'],
  ['forMs', '--for'],
  ['profileMs', '--profile, in ms,'],
  ['cursor', '--cursor'],
  ['reason', '--reason'],
]);

const WRONG_TOKEN =
  'The token from --token-file or ASSENT_TOKEN was not accepted. Check that it is complete, belongs to this cluster, and is neither expired nor revoked.';

/** Maps a node's error response to a CLI error. */
export function failureOfResponse(
  status: number,
  code: string,
  message: string,
  hasToken = false,
): Failure {
  // The node's message names API fields. Replace them with the CLI's flags.
  const text = message
    .replace(/^\w+(?= (must|of a job must) )/, (field) => OPTIONS_BY_FIELD.get(field) ?? field)
    .replace('repeat this with force', 'repeat this with --force')
    .replace('the branchId and op', 'the branch and op')
    .replace('createdFromMs and createdToMs', '--newer-than and --older-than')
    .replace(/acceptNoTolerance(=true)?/, '--accept-no-tolerance')
    .replace(/acceptUnreachable(=true)?/, '--accept-unreachable');
  if (code === 'NOT_FOUND')
    return new Failure('failed', code, text, 'The node may be running an older version.');
  if (code === 'QUARANTINED')
    return new Failure('notPossible', code, text, 'See "assent quarantine status".');
  if (code === 'CHANGE_UNSAFE') return new Failure('notConfirmed', code, text);
  if (code === 'CHANGE_UNFINISHED')
    return new Failure('outcomeUnknown', code, text, 'Run the same command again to continue.');
  if (status === 401 && hasToken && !message.startsWith('this client is rejected'))
    return new Failure('forbidden', code, text, WRONG_TOKEN);
  const [exit, hint] = BY_STATUS[status] ?? ['failed'];
  return new Failure(exit, code, text, hint);
}
