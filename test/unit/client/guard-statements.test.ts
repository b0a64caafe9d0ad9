// Which SQL texts the guard of a connection takes for transaction control.

import { expect, it } from 'vitest';
import { classify } from '../../../src/client/barrier/guard/statements.ts';

it.each([
  ['postgres', '/* a /* b */ c */ begin; -- d', 'begin'],
  ['postgres', 'End Work', 'commit'],
  ['postgres', 'abort', 'rollback'],
  ['postgres', 'rollback to "a"', 'plain'],
  ['postgres', "SELECT '; commit', E'\\'; commit;', $a$ $$; end; $a$", 'plain'],
  ['postgres', 'CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END', 'plain'],
  ['postgres', "SELECT '\\'; COMMIT; SELECT ''", 'forbidden'],
  ['postgres', "PREPARE TRANSACTION 'a'", 'forbidden'],
  ['mysql', '# a\nSTART\tTRANSACTION', 'begin'],
  ['mysql', '/*!50000 COMMIT */', 'commit'],
  ['mysql', "SELECT '\\'; commit;', `;commit;`", 'plain'],
  ['mysql', 'BEGIN NOT ATOMIC DO 1; END', 'plain'],
  ['mysql', 'CREATE TEMPORARY TABLE a (b INT)', 'plain'],
  ['mysql', 'SET autocommit = 0', 'plain'],
  ['mysql', 'SET @@session.autocommit=1', 'autocommit'],
  ['mysql', 'SET @a = 1, autocommit = 1', 'forbidden'],
  ['mysql', 'DO 1; SET autocommit = 1', 'forbidden'],
  ['mysql', 'DROP TEMPORARY TABLE IF EXISTS a', 'plain'],
  ['postgres', 'DO $$ BEGIN PERFORM 1; END $$;', 'plain'],
  ['postgres', "SELECT CASE WHEN $1 THEN $2 END; -- it's; commit", 'plain'],
  ['mysql', 'truncate a', 'forbidden'],
  ['mysql', 'START TRANSACTION READ ONLY', 'forbidden'],
] as const)('on %s, %j is %s', (dialect, sql, kind) => {
  expect(classify(dialect, sql).kind).toBe(kind);
});
