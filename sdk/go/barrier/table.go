package barrier

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	defaultTable = "dtm_barrier.barrier"
	keyColumns   = "gid, branch_id, op, barrier_id"
	idCharsMax   = 128
	wordCharsMax = 45

	opMsg      = "msg"
	opRollback = "rollback"

	// reasonIncomplete begins the reason of a row that was committed with only a part of its effect.
	reasonIncomplete = "incomplete"
)

var (
	validTable    = regexp.MustCompile(`^[A-Za-z_]\w*(\.[A-Za-z_]\w*)?$`)
	missingColumn = regexp.MustCompile(`(?i)column:? ['"]?result\b`)
	// busy is what pgx, lib/pq and go-sql-driver/mysql say while a result is unread.
	busy = regexp.MustCompile(`conn busy|bad connection|busy buffer|already a query|unexpected \w+ response|out of sync`)
	// origins has the op that each op undoes.
	origins = map[string]string{"cancel": "try", "compensate": "action", opRollback: "action"}

	errAborted = errors.New("a statement has failed, so PostgreSQL rolls the transaction back")
	errEnded   = errors.New("the transaction ended before the function returned")
)

// A row is unique but for its type and its reason, which is the op that inserted it (docs/internals/protocol.md §10.1).
type row struct{ transType, gid, branchID, op, barrierID, reason string }

func (r row) origin() (row, bool) {
	r.op = origins[r.op]
	return r, r.op != ""
}

func (r row) name() string {
	return fmt.Sprintf("barrier call %s of the %s of branch %s of %s", r.barrierID, r.op, r.branchID, r.gid)
}

// A table has the statements of one dialect.
type table struct {
	name    string
	isMySQL bool
}

// check rejects ids that the database would change, because they could collide.
func (t table) check(r row) error {
	for at, id := range []string{r.gid, r.branchID, r.op, r.transType} {
		charsMax := idCharsMax
		if at >= 2 {
			charsMax = wordCharsMax
		}
		// MySQL ignores trailing spaces in comparisons.
		if id == "" || !utf8.ValidString(id) || utf8.RuneCountInString(id) > charsMax || t.isMySQL && strings.HasSuffix(id, " ") {
			return usagef("the %s must have 1 to %d characters of UTF-8, and on MySQL no space at its end",
				[...]string{"gid", "branch_id", "op", "trans_type"}[at], charsMax)
		}
	}
	return nil
}

// bind fills the %s of a statement. MySQL gets literals, which do not depend on the connection's character
// set or its SQL mode, and which save the round trips of a prepared statement.
func (t table) bind(format string, values ...string) (string, []any) {
	var marks, args []any
	for at, value := range values {
		if t.isMySQL {
			marks = append(marks, fmt.Sprintf("_utf8mb4 X'%x'", value))
		} else {
			marks, args = append(marks, fmt.Sprintf("$%d", at+1)), append(args, value)
		}
	}
	return fmt.Sprintf(format, marks...), args
}

const whereKey = " WHERE gid = %s AND branch_id = %s AND op = %s AND barrier_id = %s"

// insert reports whether the row was new. It blocks while an open transaction holds the same row.
func (t table) insert(ctx context.Context, s session, r row) (bool, error) {
	into := "INTO " + t.name + " (trans_type, " + keyColumns + ", reason) VALUES (%s, %s, %s, %s, %s, %s)"
	format := "INSERT " + into + " ON CONFLICT (" + keyColumns + ") DO NOTHING"
	if t.isMySQL {
		format = "INSERT IGNORE " + into
	}
	query, args := t.bind(format, r.transType, r.gid, r.branchID, r.op, r.barrierID, r.reason)
	count, err := s.exec(ctx, query, args...)
	if err != nil || count == 1 {
		return count == 1, databaseError(err)
	}
	if !t.isMySQL {
		reason, err := t.read(ctx, s, r, "reason")
		return false, cmp.Or(err, t.checkComplete(r, reason))
	}
	// dtm's own script makes a table that ignores case, where the step Pay would skip pay.
	found, err := t.read(ctx, s, r, "HEX(CONVERT(CONCAT(reason, '/', gid, ' ', branch_id) USING utf8mb4))")
	decoded, _ := hex.DecodeString(found) // The server has encoded it.
	reason, stored, _ := strings.Cut(string(decoded), "/")
	if given := r.gid + " " + r.branchID; err == nil && stored != given {
		err = usagef("the collation of %[1]s takes %[2]q for %[3]q. Run: ALTER TABLE %[1]s CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", t.name, given, stored)
	}
	return false, cmp.Or(err, t.checkComplete(r, reason))
}

func (t table) checkComplete(r row, reason string) error {
	if !strings.HasPrefix(reason, reasonIncomplete) {
		return nil
	}
	if r.isIdentity() {
		return usagef("a statement, such as COMMIT or a stored procedure, has committed a part of the transaction with the id %s, and nothing was sent. Undo that part, and delete the row in %s with that gid and the barrier_id %s",
			r.gid, t.name, r.barrierID)
	}
	return usagef("a statement, such as COMMIT or a stored procedure, has committed a part of the %[1]s of branch %[2]s of %[3]s. Undo that part and delete its row in %[4]s, or complete it and set the row's reason to '%[1]s'",
		r.op, r.branchID, r.gid, t.name)
}

// hasID compares ids, because a duplicate request may have inserted the row after a rollback.
func (t table) hasID(ctx context.Context, s session, r row, id int64) bool {
	found, err := t.read(ctx, s, r, "id")
	return err == nil && found == fmt.Sprint(id)
}

// markIncomplete reads first, because the row is usually gone, and the update needs a privilege. The id is that of
// [table.mark], so a row that a duplicate request has inserted stays as it is.
func (t table) markIncomplete(ctx context.Context, s session, r row, id int64) error {
	where, args := fmt.Sprintf(" WHERE id = %d", id), []any(nil)
	if !t.isMySQL {
		where, args = t.bind(whereKey+" AND xmin::text = %s", r.gid, r.branchID, r.op, r.barrierID, fmt.Sprint(id))
	}
	count, err := s.text(ctx, "SELECT COUNT(*) FROM "+t.name+where, args...)
	if err == nil && count != "0" {
		_, err = s.exec(ctx, "UPDATE "+t.name+" SET reason = '"+reasonIncomplete+"'"+where, args...)
	}
	return databaseError(err)
}

// read fails if the row is missing.
func (t table) read(ctx context.Context, s session, r row, expression string) (string, error) {
	query, args := t.bind("SELECT "+expression+" FROM "+t.name+whereKey, r.gid, r.branchID, r.op, r.barrierID)
	// A plain read would begin the snapshot, so the function would miss what it has waited for.
	if t.isMySQL {
		query += " LOCK IN SHARE MODE"
	}
	value, err := s.text(ctx, query, args...)
	return value, t.explain(err)
}

// readIfPresent returns the row's reason, which is empty if the row is missing.
func (t table) readIfPresent(ctx context.Context, s session, r row) (string, error) {
	return t.read(ctx, s, r, "COALESCE(MAX(reason), '')")
}

// owner identifies the connection's database on MySQL, if others may share the table. The database that contains the
// table has a fixed name here, so that its rows stay valid if a dump is restored under another name.
func (t table) owner(ctx context.Context, s session) (string, error) {
	schema, _, hasSchema := strings.Cut(t.name, ".")
	if !t.isMySQL || !hasSchema {
		return "", nil
	}
	const database = "CAST(LOWER(CONVERT(DATABASE() USING utf8mb4)) AS BINARY)"
	query, _ := t.bind("SELECT COALESCE(IF("+database+" = %s, 'own', LEFT(SHA2("+database+", 256), 32)), '')", strings.ToLower(schema))
	owner, err := s.text(ctx, query)
	return owner, databaseError(err)
}

// age is in seconds, and -1 if the table does not record it. The database computes it, so no two clocks are compared.
func (t table) age(ctx context.Context, s session, r row) (int64, error) {
	expression := "COALESCE(EXTRACT(EPOCH FROM clock_timestamp() - create_time)::bigint, -1)::text"
	if t.isMySQL {
		expression = "CAST(COALESCE(FLOOR(UNIX_TIMESTAMP() - UNIX_TIMESTAMP(create_time)), -1) AS CHAR)"
	}
	text, err := t.read(ctx, s, r, expression)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(text, 10, 64)
}

// remove deletes the row if it has this reason.
func (t table) remove(ctx context.Context, s session, r row) error {
	query, args := t.bind("DELETE FROM "+t.name+whereKey+" AND reason = %s", r.gid, r.branchID, r.op, r.barrierID, r.reason)
	_, err := s.exec(ctx, query, args...)
	return databaseError(err)
}

func (t table) storeReason(ctx context.Context, s session, r row) error {
	query, args := t.bind("UPDATE "+t.name+" SET reason = %s"+whereKey, r.reason, r.gid, r.branchID, r.op, r.barrierID)
	count, err := s.exec(ctx, query, args...)
	if err == nil && count != 1 {
		err = errEnded
	}
	return databaseError(err)
}

func (t table) storeResult(ctx context.Context, s session, r row, text string) error {
	query, args := t.bind("UPDATE "+t.name+" SET result = %s"+whereKey, text, r.gid, r.branchID, r.op, r.barrierID)
	_, err := s.exec(ctx, query, args...)
	return t.explain(err)
}

// explain names the cure if the table was made by dtm's script.
func (t table) explain(err error) error {
	if err != nil && missingColumn.MatchString(err.Error()) {
		return usagef("the table has no column for results. Run: ALTER TABLE %s ADD COLUMN result %s", t.name, t.resultType())
	}
	return databaseError(err)
}

func (t table) resultType() string {
	if t.isMySQL {
		return "MEDIUMTEXT"
	}
	return "TEXT"
}

// mark runs a statement whose effect ends with the transaction. In PostgreSQL, a savepoint would cost a
// subtransaction. It returns what identifies the row that was inserted last: its id on MySQL, and its xmin on PostgreSQL.
func (t table) mark(ctx context.Context, s session) (int64, error) {
	if t.isMySQL {
		return s.insertedID(), s.run(ctx, "SAVEPOINT assent_barrier")
	}
	xmin, err := s.text(ctx, "SELECT (txid_current() % 4294967296)::text FROM set_config('assent.barrier', 'open', true)")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(xmin, 10, 64)
}

// checkMark returns nil if the marked transaction can still commit, and errAborted if it can only roll back.
func (t table) checkMark(ctx context.Context, s session) error {
	var err error
	if t.isMySQL {
		err = s.run(ctx, "RELEASE SAVEPOINT assent_barrier")
	} else {
		var mark string
		if mark, err = s.text(ctx, "SELECT COALESCE(current_setting('assent.barrier', true), '')"); err == nil && mark != "open" {
			return errEnded
		}
	}
	switch {
	case err == nil:
		return nil
	case hasSQLState(err, "25P02"):
		return errAborted
	case busy.MatchString(err.Error()):
		return fmt.Errorf("the function has left Rows open, or the connection is lost. Close all Rows before it returns: %v", err)
	}
	return fmt.Errorf("%w: %v", errEnded, err)
}

// creation has one column more than dtm's table: result, which may be null.
func (t table) creation() []string {
	const columns = "trans_type VARCHAR(45) NOT NULL DEFAULT '', gid VARCHAR(128) NOT NULL DEFAULT ''," +
		" branch_id VARCHAR(128) NOT NULL DEFAULT '', op VARCHAR(45) NOT NULL DEFAULT ''," +
		" barrier_id VARCHAR(45) NOT NULL DEFAULT '', reason VARCHAR(45) NOT NULL DEFAULT ''"
	var statements []string
	if !t.isMySQL {
		// IF NOT EXISTS fails when several instances start at once.
		statements = append(statements, "SELECT pg_advisory_xact_lock(hashtext('assent.barrier'))")
	}
	schema, _, hasSchema := strings.Cut(t.name, ".")
	if hasSchema {
		statements = append(statements, "CREATE SCHEMA IF NOT EXISTS "+schema)
	}
	if t.isMySQL {
		return append(statements, "CREATE TABLE IF NOT EXISTS "+t.name+" (id BIGINT AUTO_INCREMENT PRIMARY KEY, "+columns+
			", create_time DATETIME DEFAULT CURRENT_TIMESTAMP, update_time DATETIME DEFAULT CURRENT_TIMESTAMP,"+
			" result MEDIUMTEXT, KEY (create_time), UNIQUE KEY uniq_barrier ("+keyColumns+"))"+
			" ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin")
	}
	create := func(constraint string) string {
		return "CREATE TABLE IF NOT EXISTS " + t.name + " (id BIGSERIAL PRIMARY KEY, " + columns +
			", create_time TIMESTAMPTZ DEFAULT now(), update_time TIMESTAMPTZ DEFAULT now(), result TEXT, " +
			constraint + "UNIQUE (" + keyColumns + "))"
	}
	// dtm's Go client names the constraint in its insert, and a schema can have only one of that name. The
	// first table gets it, or in dtm's schema the default table.
	named := create("CONSTRAINT uniq_barrier ")
	switch {
	case t.name == defaultTable:
		return append(statements, named)
	case hasSchema && schema == "dtm_barrier":
		return append(statements, create(""))
	}
	return append(statements, "DO $$ BEGIN "+named+"; EXCEPTION WHEN duplicate_table THEN "+create("")+"; END $$")
}

func messageRow(gid string) row {
	return row{transType: opMsg, gid: gid, branchID: "00", op: opMsg, barrierID: "01", reason: opMsg}
}
