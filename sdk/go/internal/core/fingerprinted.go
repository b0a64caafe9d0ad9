package core

// A FingerprintedPayload lets a preset correct its request without changing the fingerprint by which a replay
// recognizes the step. Workers of different releases can then replay each other's steps.
type FingerprintedPayload struct{ Sent, Fingerprinted any }

// MarshalJSON writes what is sent.
func (p FingerprintedPayload) MarshalJSON() ([]byte, error) { return Marshal(p.Sent) }
