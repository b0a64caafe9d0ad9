package core

import (
	"encoding/json"
	"fmt"
	"maps"
	"time"
)

const optionsHeader = "Assent-Options"

// WithGIDRetention returns the branch headers of a request that starts a transaction. The option travels in
// Assent-Options, where an older node rejects it. That node would ignore a field of the request.
func WithGIDRetention(headers map[string]string, retention time.Duration) map[string]string {
	if retention == 0 {
		return headers
	}
	name := optionsHeader
	if _, isTaken := headers[name]; isTaken {
		// The cluster rejects the duplicate, so that neither is lost silently.
		name = "assent-options"
	}
	all := map[string]string{name: fmt.Sprintf(`{"gid_retention_ms":%d}`, retention.Milliseconds())}
	maps.Copy(all, headers)
	return all
}

// WithGIDRetentionMin is [WithGIDRetention] for a lower bound, which a longer setting of the cluster overrides. It
// joins the options that the headers have.
func WithGIDRetentionMin(headers map[string]string, retention time.Duration) map[string]string {
	return withOption(headers, "gid_retention_ms_min", retention.Milliseconds())
}

func withOption(headers map[string]string, name string, value any) map[string]string {
	options := map[string]json.RawMessage{}
	if given, ok := headers[optionsHeader]; ok && (json.Unmarshal([]byte(given), &options) != nil || options == nil) {
		return headers // The cluster says what is wrong with it.
	}
	options[name], _ = Marshal(value) // It is a string or a number.
	text, _ := Marshal(options)       // It has only valid JSON.
	all := map[string]string{}
	maps.Copy(all, headers)
	all[optionsHeader] = string(text)
	return all
}

// WithConcurrencyKey adds a concurrency key to the options that the headers have. An empty key adds nothing.
func WithConcurrencyKey(headers map[string]string, key string, refuseIfHeld bool) map[string]string {
	if key == "" {
		return headers
	}
	headers = withOption(headers, "concurrency_key", key)
	if refuseIfHeld {
		return withOption(headers, "on_conflict", "refuse")
	}
	return headers
}
