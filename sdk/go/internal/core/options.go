package core

import (
	"fmt"
	"maps"
	"time"
)

// WithGIDRetention returns the branch headers of a request that starts a transaction. The option travels in
// Assent-Options, where an older node rejects it. That node would ignore a field of the request.
func WithGIDRetention(headers map[string]string, retention time.Duration) map[string]string {
	if retention == 0 {
		return headers
	}
	name := "Assent-Options"
	if _, isTaken := headers[name]; isTaken {
		// The cluster rejects the duplicate, so that neither is lost silently.
		name = "assent-options"
	}
	all := map[string]string{name: fmt.Sprintf(`{"gid_retention_ms":%d}`, retention.Milliseconds())}
	maps.Copy(all, headers)
	return all
}
