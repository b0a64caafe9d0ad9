package core

// How a queue stands where a callback URL would (docs/workflow-protocol.md).

import (
	"fmt"
	"regexp"
	"strings"
)

const queueScheme = "queue:"

var validName = regexp.MustCompile(`^[A-Za-z0-9][\w.:@-]{0,99}$`)

// CheckQueueName also rejects a number, because the queue's address would look like a host and a port.
func CheckQueueName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("must be a letter or a digit, and then at most 99 letters, digits and _ . : @ -, got %q", name)
	}
	if strings.Trim(name, "0123456789") == "" {
		return fmt.Errorf("must not be digits only, got %q", name)
	}
	return nil
}

// QueueAddress replaces a workflow's callback URL.
func QueueAddress(queue string) string { return queueScheme + queue }

// AddressOfDatabase is what a worker polls for, to get the check-backs of this database.
func AddressOfDatabase(id string) string { return "db:" + id }

// CheckBackAddress adds the id of the database that has run the local transaction to a queue or a URL.
func CheckBackAddress(target, databaseID string) string {
	url, _, _ := strings.Cut(target, "#")
	switch {
	case IsQueue(target):
		return target + "?barrier=" + AddressOfDatabase(databaseID)
	case !strings.HasPrefix(url, "http:") && !strings.HasPrefix(url, "https:"):
		return target // The address of a gRPC method has no query.
	case strings.Contains(url, "?"):
		return url + "&barrier_db=" + databaseID
	}
	return url + "?barrier_db=" + databaseID
}

// IsQueue tells such an address from a URL.
func IsQueue(address string) bool { return strings.HasPrefix(address, queueScheme) }
