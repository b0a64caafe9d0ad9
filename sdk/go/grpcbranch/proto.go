package grpcbranch

import (
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Marshal encodes the payload of a gRPC step, so that equal messages have equal bytes. proto.Marshal writes the
// entries of a map in a random order, and the cluster would take a retry for another transaction.
func Marshal(message proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(message)
}

// Proto stores a message in protobuf's own JSON, as an input, a result or a signal of a workflow. A message with a
// oneof needs it, because encoding/json cannot read that back.
type Proto[M proto.Message] struct{ Message M }

// MarshalJSON writes the message without a wrapper.
func (p Proto[M]) MarshalJSON() ([]byte, error) { return protojson.Marshal(p.Message) }

// UnmarshalJSON ignores unknown fields, so that a deploy which adds one can be reverted.
func (p *Proto[M]) UnmarshalJSON(data []byte) error {
	p.Message = p.Message.ProtoReflect().Type().New().Interface().(M)
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, p.Message)
}
