package main

import (
	"encoding/json"
	"errors"
	"time"
)

// checked is the suite's Checked.
type checked struct {
	value any
	// text keeps the order of the keys, as a struct would.
	text string
}

func (c checked) MarshalJSON() ([]byte, error) {
	if c.text != "" {
		return []byte(c.text), nil
	}
	return json.Marshal(c.value)
}

func (c *checked) UnmarshalJSON(text []byte) error {
	c.text = string(text)
	return json.Unmarshal(text, &c.value)
}

func (c checked) Validate() error {
	fields, _ := c.value.(object)
	if until, ok := fields["validUntil"].(float64); ok && int64(until) <= time.Now().UnixMilli() {
		return errors.New("it has expired")
	}
	return nil
}
