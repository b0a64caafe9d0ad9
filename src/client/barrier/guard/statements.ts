// Recognizes the SQL statements that begin or end a transaction. Pure.

export type Dialect = 'postgres' | 'mysql';

export type Statement =
  | { readonly kind: 'plain' | 'procedure' | 'commit' | 'rollback' | 'autocommit' }
  | { readonly kind: 'begin'; readonly modes: string }
  | { readonly kind: 'forbidden'; readonly problem: string };

const PLAIN: Statement = { kind: 'plain' };
const DATA_STATEMENT = /^\s*(?:select|insert|update|delete|with)\b/i;

/** Comments and quoted text. MySQL executes a comment with `!`, so only its delimiters match. */
const NOT_CODE = {
  postgres:
    /--[^\n\r]*|\/\*|(?<![\p{L}\d_$])(?:[eE]'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|(\$(?:[\p{L}_][\p{L}\d_]*)?\$).*?\1)|'[^']*'|"[^"]*"/gsu,
  mysql:
    /(?:--(?=\s|$)|#)[^\n]*|\/\*M?!\d*|\/\*.*?\*\/|\*\/(?!\*)|'[^'\\]*(?:\\.[^'\\]*)*'|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`/gs,
};
const BEGIN =
  /^(?:BEGIN(?: WORK| TRANSACTION)?|START TRANSACTION)(?: ((?:ISOLATION|READ|WITH CONSISTENT|(?:NOT )?DEFERRABLE)\b.*))?$/;
const END =
  /^(COMMIT|END|ROLLBACK|ABORT)(?: WORK| TRANSACTION)?(?: AND NO CHAIN)?(?: NO RELEASE)?$/;
const ROLLBACK_TO = /^ROLLBACK(?: WORK| TRANSACTION)? TO\b/;
const AUTOCOMMIT_ON = /^SET (?:@@)?(?:(?:SESSION|LOCAL)[ .])?AUTOCOMMIT ?:?= ?(?:1|ON|TRUE)$/;
/** Runs statements that cannot be seen here, and that may commit. */
const PROCEDURE = /^(?:CALL|EXECUTE)\b/;
/** The other ways to end a transaction, which no savepoint can stand for. */
const FORBIDDEN = {
  postgres: [/^(?:COMMIT|END|ROLLBACK|ABORT|PREPARE TRANSACTION)\b/],
  mysql: [
    /^(?:COMMIT|ROLLBACK|XA(?! RECOVER))\b/,
    /^(?:CREATE|DROP)\b(?!(?: OR REPLACE)? TEMPORARY\b| PREPARE\b)/,
    /^(?:ALTER|RENAME|TRUNCATE|LOCK|GRANT|REVOKE|FLUSH|OPTIMIZE|REPAIR|CHECK|RESET|(?:UN)?INSTALL)\b/,
    /^(?:ANALYZE(?: LOCAL| NO_WRITE_TO_BINLOG)? TABLES?|SET PASSWORD|(?:CACHE|LOAD) INDEX)\b/,
    /^SET\b.*(?:[ ,.]|@@)AUTOCOMMIT ?:?=(?! ?(?:0|OFF|FALSE)\b)/,
  ],
};

export function classify(dialect: Dialect, sql: string): Statement {
  if (DATA_STATEMENT.test(sql) && !sql.includes(';')) return PLAIN;
  const statements = codeOf(dialect, sql)
    .toUpperCase()
    .replace(/\s+/g, ' ')
    // The body of a function in standard SQL, whose END is no commit.
    .replace(/\bBEGIN ATOMIC\b.*?; ?END\b/g, '?')
    .split(';')
    .map((code) => code.trim())
    .filter((code) => code !== '')
    .map((code) => classifyOne(dialect, code));
  const found = statements.find(({ kind }) => kind !== 'plain' && kind !== 'procedure');
  if (found === undefined) return statements.find(({ kind }) => kind === 'procedure') ?? PLAIN;
  if (statements.length === 1 || found.kind === 'forbidden') return found;
  // After an error, nothing would tell which of the statements have run.
  return { kind: 'forbidden', problem: `send ${found.kind.toUpperCase()} as a query of its own` };
}

function classifyOne(dialect: Dialect, code: string): Statement {
  if (ROLLBACK_TO.test(code) || (dialect === 'mysql' && code === 'END')) return PLAIN;
  if (dialect === 'mysql' && AUTOCOMMIT_ON.test(code)) return { kind: 'autocommit' };
  if (dialect === 'mysql' && PROCEDURE.test(code)) return { kind: 'procedure' };
  const begin = BEGIN.exec(code);
  if (begin !== null) {
    const modes = begin[1] === 'READ WRITE' ? '' : (begin[1] ?? '');
    if (modes === '' || dialect === 'postgres') return { kind: 'begin', modes };
    return { kind: 'forbidden', problem: `an inner transaction cannot be ${modes}` };
  }
  const verb = END.exec(code)?.[1];
  if (verb !== undefined) return { kind: ['COMMIT', 'END'].includes(verb) ? 'commit' : 'rollback' };
  if (!FORBIDDEN[dialect].some((pattern) => pattern.test(code))) return PLAIN;
  return { kind: 'forbidden', problem: `"${code.slice(0, 40)}" would end the transaction` };
}

/** Replaces each comment with a space, and each quoted text with `?`. */
function codeOf(dialect: Dialect, sql: string): string {
  const pattern = new RegExp(NOT_CODE[dialect]);
  let code = '';
  let from = 0;
  for (let match = pattern.exec(sql); match !== null; match = pattern.exec(sql)) {
    code += sql.slice(from, match.index) + (/^[-#/*]/.test(match[0]) ? ' ' : ' ? ');
    if (match[0] === '/*') pattern.lastIndex = endOfNestedComment(sql, match.index);
    from = pattern.lastIndex;
  }
  return code + sql.slice(from);
}

function endOfNestedComment(sql: string, start: number): number {
  let depth = 0;
  for (const match of sql.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += match[0] === '/*' ? 1 : -1;
    if (depth === 0) return start + match.index + 2;
  }
  return sql.length;
}
