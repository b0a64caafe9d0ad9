package core

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"
)

const optionsHeader = "Assent-Options"

// WithGIDRetention returns the branch headers of a request that starts a transaction.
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

const safeGIDRetention = 90 * 24 * time.Hour

// Remembered asks the cluster to remember the gid for at least 90 days, unless the headers ask for a retention.
func Remembered(headers map[string]string) map[string]string {
	if strings.Contains(headers[optionsNameIn(headers)], `"gid_retention_ms`) {
		return headers
	}
	return withOption(headers, "gid_retention_ms_min", safeGIDRetention.Milliseconds())
}

func optionsNameIn(headers map[string]string) string {
	for name := range headers {
		if strings.EqualFold(name, optionsHeader) {
			return name
		}
	}
	return optionsHeader
}

// withOption joins the options that the headers have.
func withOption(headers map[string]string, name string, value any) map[string]string {
	options, header := map[string]json.RawMessage{}, optionsNameIn(headers)
	if given, ok := headers[header]; ok && (json.Unmarshal([]byte(given), &options) != nil || options == nil) {
		return headers // The cluster says what is wrong with it.
	}
	options[name], _ = Marshal(value) // It has only scalars.
	text, _ := Marshal(options)       // It has only valid JSON.
	all := map[string]string{}
	maps.Copy(all, headers)
	all[header] = string(text)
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

// WithTryCancelOnTimeout makes a workflow's timeout all or nothing.
func WithTryCancelOnTimeout(headers map[string]string) map[string]string {
	return withOption(headers, "on_timeout", "try_cancel")
}

// WithRequiredReceipt makes the responses to the cluster's calls count only with a receipt.
func WithRequiredReceipt(headers map[string]string) map[string]string {
	return withOption(headers, "require_receipt", true)
}

// RoundUp counts the units of a duration, so that a short one does not become 0, which selects a default.
func RoundUp(d, unit time.Duration) int64 {
	if d%unit > 0 {
		return int64(d/unit) + 1
	}
	return int64(d / unit)
}
