// `flow.logger`, which keeps a replay from repeating a workflow's log lines.

/** The levels of the console, pino, winston and NestJS. */
const LEVELS = /^(log|silly|trace|debug|verbose|http|info|warn|error|fatal)$/;

export function silencedWhile<Logger extends object>(
  isSilent: () => boolean,
  logger: Logger,
): Logger {
  return new Proxy(logger, {
    get(target, key): unknown {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        if (LEVELS.test(String(key)) && isSilent()) return undefined;
        const result: unknown = Reflect.apply(member, target, args);
        return key === 'child' ? silencedWhile(isSilent, result as object) : result;
      };
    },
  });
}
