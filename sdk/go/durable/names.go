package durable

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf16"
)

// The names that this file derives are stored, so their forms never change. Lengths count UTF-16 code units, as in the
// other SDKs.
const (
	hashBytes        = 16
	readableCharsMax = 25
)

var (
	namePattern    = regexp.MustCompile(`^[A-Za-z][\w.:-]{0,99}$`)
	patchPattern   = regexp.MustCompile(`^[\w.:-]{1,94}$`)
	plainIDPattern = regexp.MustCompile(`^[a-z0-9_.-]{1,58}$`)
)

// StepName makes a step's name of any id, such as an e-mail address. Different ids give different names, also if they
// differ only in case. The prefix is a letter, then at most 39 letters, digits and _ . -
func StepName(prefix, id string) string {
	if plainIDPattern.MatchString(id) {
		return prefix + ":" + id
	}
	units := utf16.Encode([]rune(id))
	var hashed, readable []byte
	for i, unit := range units {
		hashed = binary.LittleEndian.AppendUint16(hashed, unit)
		if i >= readableCharsMax {
			continue
		}
		if unit > 'z' || unit == ':' || !patchPattern.MatchString(string(rune(unit))) {
			unit = '_'
		}
		readable = append(readable, byte(unit))
	}
	// Ids that are not UTF-8 would all become U+FFFD.
	if strings.ToValidUTF8(id, "") != id {
		hashed = append(hashed, id...)
	}
	return fmt.Sprintf("%s:%s:%.*x", prefix, readable, hashBytes, sha256.Sum256(hashed))
}

func checkName(name, what string) error {
	if namePattern.MatchString(name) {
		return nil
	}
	return usagef("%s must be a letter, then at most 99 letters, digits and _ . : -, but is %q (see StepName)", what, truncate(name, 200))
}

func checkGID(gid string) error {
	// The cluster strips these characters, so the workflow would not be found again.
	if gid == "" || strings.ContainsAny(gid, "\n\r;") || strings.ToValidUTF8(gid, "") != gid {
		return invalidf("a gid must be UTF-8 text without line breaks or semicolons, but is %q", truncate(gid, 200))
	}
	return nil
}

// stepKey is the idempotency key of code for which the cluster makes none.
func stepKey(workflow, gid, branchID, op string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "assent-step-key\n%s\n%s\n%s\n%s", workflow, gid, branchID, op))
	return fmt.Sprintf("%x", sum[:hashBytes])
}

const (
	keyedSuffix      = "+key"
	markerPrefix     = "patch:"
	patchFingerprint = "patch::named"
)

func fingerprintOf(kind string, isKeyed bool, content string) string {
	if isKeyed {
		kind += keyedSuffix
	}
	sum := sha256.Sum256([]byte(content))
	return kind + ":" + base64.RawURLEncoding.EncodeToString(sum[:])[:10]
}

func splitFingerprint(fingerprint string) (kind string, isKeyed bool, hash string) {
	kind, rest, _ := strings.Cut(fingerprint, ":")
	hash, _, _ = strings.Cut(rest, ":")
	kind, isKeyed = strings.CutSuffix(kind, keyedSuffix)
	return kind, isKeyed, hash
}
