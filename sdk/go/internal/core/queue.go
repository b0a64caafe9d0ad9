package core

// How a queue stands where a callback URL would (docs/workflow-protocol.md).

import (
	"fmt"
	"regexp"
	"strings"
)

const queueScheme = "queue:"

var validName = regexp.MustCompile(`^[A-Za-z0-9][\w.:@-]{0,99}$`)

// CheckName validates the name of a barrier or a queue.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("must be a letter or a digit, and then at most 99 letters, digits and _ . : @ -, got %q", name)
	}
	return nil
}

// CheckQueueName also rejects a number, because the queue's address would look like a host and a port.
func CheckQueueName(name string) error {
	if name != "" && strings.Trim(name, "0123456789") == "" {
		return fmt.Errorf("must not be digits only, got %q", name)
	}
	return CheckName(name)
}

// QueueAddress replaces a workflow's callback URL.
func QueueAddress(queue string) string { return queueScheme + queue }

// CheckBackAddress replaces a message's check-back URL.
func CheckBackAddress(queue, barrier string) string {
	return QueueAddress(queue) + "?barrier=" + barrier
}

// IsQueue tells such an address from a URL.
func IsQueue(address string) bool { return strings.HasPrefix(address, queueScheme) }
