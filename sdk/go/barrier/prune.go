package barrier

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"assent.example/assent"
	"assent.example/assent/internal/core"
)

const (
	day       = 24 * time.Hour
	batchGIDs = 200
)

// PruneOptions configure [Barrier.Prune].
type PruneOptions struct {
	// ClusterID is required, as in GET /v1/members. A restore changes it, so keep it in your configuration.
	ClusterID string
	// OlderThan is how long a repeated gid must still be recognized. At least a day. Default: 90 days.
	OlderThan time.Duration
	// GIDsMax ends the call after it has looked at that many gids. Default: the whole table.
	GIDsMax int
	// After is the Next of an earlier call.
	After string
}

// Pruned is what [Barrier.Prune] has done, also up to an error.
type Pruned struct {
	DeletedRows int64
	// KeptGIDs are old enough, but the cluster still needs them.
	KeptGIDs int
	// Next is where to go on. It is empty at the end of the table.
	Next string
}

// Prune deletes the old rows of gids that the cluster no longer needs. The client's token needs the role viewer.
// It deletes nothing more once the cluster is unreachable, has another id, is in quarantine or has no quorum.
func (b *Barrier[Tx]) Prune(ctx context.Context, client *assent.Client, options PruneOptions) (Pruned, error) {
	done, age := Pruned{Next: options.After}, cmp.Or(options.OlderThan, 90*day)
	switch {
	case b.invalid != nil:
		return done, b.invalid
	case age < day:
		return done, usagef("OlderThan must be at least a day, got %v", age)
	case options.GIDsMax < 0:
		return done, usagef("GIDsMax is negative")
	}
	c := cluster{core.Of(client), options.ClusterID}
	if err := c.check(ctx); err != nil {
		return done, err
	}
	for left := cmp.Or(options.GIDsMax, math.MaxInt); left > 0; left -= batchGIDs {
		var all, old []string
		count := min(left, batchGIDs)
		err := b.alone(ctx, func(s session) (err error) {
			all, old, err = b.table.readGIDs(ctx, s, done.Next, count, age)
			return err
		})
		if err == nil {
			err = b.pruneGIDs(ctx, c, old, age, &done)
		}
		if err != nil {
			return done, err
		}
		if len(all) < count {
			done.Next = ""
			break
		}
		done.Next = all[len(all)-1]
	}
	return done, nil
}

func (b *Barrier[Tx]) pruneGIDs(ctx context.Context, c cluster, old []string, age time.Duration, done *Pruned) error {
	unneeded, err := c.unneeded(ctx, old)
	if err == nil && len(unneeded) > 0 {
		unneeded, err = b.withoutOpenIDs(ctx, c, unneeded)
	}
	if err != nil {
		return err
	}
	if done.KeptGIDs += len(old) - len(unneeded); len(unneeded) == 0 {
		return nil
	}
	if err := c.check(ctx); err != nil {
		return err
	}
	var count int64
	err = b.alone(ctx, func(s session) (err error) {
		count, err = b.table.deleteGIDs(ctx, s, unneeded, age)
		return err
	})
	if err == nil {
		done.DeletedRows += count
	}
	return err
}

// withoutOpenIDs leaves out the ids whose committed attempt the cluster needs, and those that wait for a repair.
func (b *Barrier[Tx]) withoutOpenIDs(ctx context.Context, c cluster, gids []string) ([]string, error) {
	var identities []row
	err := b.alone(ctx, func(s session) (err error) {
		identities, err = b.table.readIdentities(ctx, s, gids)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, identity := range identities {
		isNeeded := strings.HasPrefix(identity.reason, reasonIncomplete)
		if !isNeeded {
			if isNeeded, err = c.needs(ctx, attemptGID(identity.gid, identity.reason)); err != nil {
				return nil, err
			}
		}
		if isNeeded {
			gids = slices.DeleteFunc(gids, func(gid string) bool { return gid == identity.gid })
		}
	}
	return gids, nil
}

type cluster struct {
	core.Conn
	id string
}

// check fails unless an unknown gid is one that the cluster has deleted.
func (c cluster) check(ctx context.Context) error {
	var caller struct {
		GIDPrefix   string
		Permissions []string
	}
	if err := c.Send(ctx, core.Request{Route: "/v1/whoami"}, &caller); err != nil {
		return err
	}
	if caller.GIDPrefix != "" || !slices.Contains(caller.Permissions, "txn:read") {
		return usagef("pruning needs a token that sees every gid: one with the role viewer, and no gid prefix")
	}
	var members struct{ ClusterID string }
	if err := c.Send(ctx, core.Request{Route: "/v1/members"}, &members); err != nil {
		return err
	}
	if c.id == "" || members.ClusterID != c.id {
		return usagef("the cluster's id is %q, not %q. Another or a restored cluster does not know the transactions of these rows", members.ClusterID, c.id)
	}
	var overview struct {
		Stale   bool
		Cluster struct{ Quarantined bool }
	}
	overview.Stale, overview.Cluster.Quarantined = true, true
	if err := c.Send(ctx, core.Request{Route: "/v1/overview"}, &overview); err != nil {
		return err
	}
	if overview.Stale || overview.Cluster.Quarantined {
		return errors.New("barrier: the cluster is in quarantine or has no quorum, so nothing more was pruned")
	}
	return nil
}

func (c cluster) unneeded(ctx context.Context, gids []string) (unneeded []string, err error) {
	needed := map[string]bool{}
	for _, gid := range gids {
		isNeeded := false
		// A child's gid begins with its parent's, which could start it again.
		for end := 1; end <= len(gid) && !isNeeded; end++ {
			if end < len(gid) && gid[end] != '~' {
				continue
			}
			if _, isKnown := needed[gid[:end]]; !isKnown {
				if needed[gid[:end]], err = c.needs(ctx, gid[:end]); err != nil {
					return nil, err
				}
			}
			isNeeded = needed[gid[:end]]
		}
		if !isNeeded {
			unneeded = append(unneeded, gid)
		}
	}
	return unneeded, nil
}

// needs is false for a remembered gid, which cannot run again, unless an operator needs its rows to see its effects.
func (c cluster) needs(ctx context.Context, gid string) (bool, error) {
	type record struct {
		Expired         bool
		Status, Outcome string
	}
	// Only an explicit null makes it nil.
	reply := struct{ Transaction *record }{&record{}}
	err := c.Send(ctx, core.Request{Route: "query?gid=" + url.QueryEscape(gid)}, &reply)
	t := reply.Transaction
	return t != nil && !(t.Expired && (t.Status == "succeed" || t.Outcome == "none")), err
}

func (t table) hexOf(column string) string {
	if t.isMySQL {
		return "LOWER(HEX(CONVERT(" + column + " USING utf8mb4)))"
	}
	return "encode(convert_to(" + column + ", 'UTF8'), 'hex')"
}

// readItems returns the column item of a query, in the order of its column gid. An item has no spaces.
func (t table) readItems(ctx context.Context, s session, format string, values ...string) ([]string, error) {
	// The drivers have only single rows in common.
	join := "string_agg(item, ' ' ORDER BY gid)"
	if t.isMySQL {
		join = "GROUP_CONCAT(item ORDER BY gid SEPARATOR ' ')"
		if err := s.run(ctx, "SET SESSION group_concat_max_len = CAST(GREATEST(@@group_concat_max_len, 1048576) AS UNSIGNED)"); err != nil {
			return nil, databaseError(err)
		}
	}
	query, args := t.bind("SELECT COALESCE("+join+", '') FROM ("+format+") AS batch", values...)
	items, err := s.text(ctx, query, args...)
	return strings.Fields(items), databaseError(err)
}

// readIdentities returns only the gid and the reason of each row.
func (t table) readIdentities(ctx context.Context, s session, gids []string) (identities []row, err error) {
	items, err := t.readItems(ctx, s, "SELECT gid, CONCAT("+t.hexOf("gid")+", '.', "+t.hexOf("reason")+") AS item FROM "+t.name+
		" WHERE gid IN (%s"+strings.Repeat(",%s", len(gids)-1)+") AND barrier_id IN ('"+identitySent+"', '"+identityStarted+"')", gids...)
	for _, item := range items {
		hexGID, hexReason, _ := strings.Cut(item, ".")
		gid, _ := hex.DecodeString(hexGID) // The server has encoded both.
		reason, _ := hex.DecodeString(hexReason)
		identities = append(identities, row{gid: string(gid), reason: string(reason)})
	}
	return identities, err
}

func isOlderThan(age time.Duration) string {
	return fmt.Sprintf("create_time < now() - INTERVAL '%d' SECOND", age/time.Second)
}

// readGIDs walks the unique index, which begins with the gid, so a whole run reads each row once.
func (t table) readGIDs(ctx context.Context, s session, after string, count int, age time.Duration) (all, old []string, err error) {
	rows, err := t.readItems(ctx, s, "SELECT gid, CONCAT(MIN(CASE WHEN "+isOlderThan(age)+" THEN 1 ELSE 0 END), MIN("+
		t.hexOf("gid")+")) AS item FROM "+t.name+" WHERE gid > %s GROUP BY gid ORDER BY gid LIMIT "+fmt.Sprint(count), after)
	for _, row := range rows {
		gid, _ := hex.DecodeString(row[1:]) // The server has encoded it.
		if all = append(all, string(gid)); row[0] == '1' {
			old = append(old, string(gid))
		}
	}
	return all, old, err
}

// deleteGIDs also compares the bytes, because the collation may take a needed gid for one of these.
func (t table) deleteGIDs(ctx context.Context, s session, gids []string, age time.Duration) (int64, error) {
	var marks, bytes []string
	for _, gid := range gids {
		marks, bytes = append(marks, "%s"), append(bytes, fmt.Sprintf("'%x'", gid))
	}
	query, args := t.bind("DELETE FROM "+t.name+" WHERE gid IN ("+strings.Join(marks, ",")+") AND "+
		t.hexOf("gid")+" IN ("+strings.Join(bytes, ",")+") AND "+isOlderThan(age), gids...)
	count, err := s.exec(ctx, query, args...)
	return count, databaseError(err)
}
