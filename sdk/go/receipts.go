package assent

// Which services send receipts (docs/reference/receipts.md).

import (
	"container/list"
	"regexp"
	"slices"
	"sync"
	"unicode/utf8"
)

const (
	withoutReceiptsMax      = 32
	withoutReceiptsCharsMax = 256
	provenRoutesMax         = 1024
)

// A bare scheme would match every service, and a pattern or a list none. A scheme is optional, as gRPC URLs have none.
var invalidPrefix = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*:/*)?$|^/|[\s\v\pZ,*]`)

func checkPrefixes(prefixes []string) error {
	isInvalid := func(prefix string) bool {
		return invalidPrefix.MatchString(prefix) || !utf8.ValidString(prefix) || utf8.RuneCountInString(prefix) > withoutReceiptsCharsMax
	}
	if len(prefixes) > withoutReceiptsMax || slices.ContainsFunc(prefixes, isInvalid) {
		return usagef("WithoutReceipts has at most %d URL prefixes of 1 to %d characters, each with a host, and without whitespace, commas or *", withoutReceiptsMax, withoutReceiptsCharsMax)
	}
	return nil
}

// A routeSet keeps the provenRoutesMax routes that were used last. A route is a URL with its query, which may choose the
// service. The zero value is empty.
type routeSet struct {
	mu      sync.Mutex
	byRoute map[string]*list.Element
	// order begins with the route that was used last.
	order list.List
}

func (s *routeSet) has(route string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.touch(route)
}

func (s *routeSet) add(route string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.touch(route) {
		return
	}
	if s.byRoute == nil {
		s.byRoute = map[string]*list.Element{}
	}
	if s.byRoute[route] = s.order.PushFront(route); s.order.Len() > provenRoutesMax {
		delete(s.byRoute, s.order.Remove(s.order.Back()).(string))
	}
}

func (s *routeSet) touch(route string) bool {
	element, isKnown := s.byRoute[route]
	if isKnown {
		s.order.MoveToFront(element)
	}
	return isKnown
}
