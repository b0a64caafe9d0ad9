package grpcbranch

import (
	"reflect"
	"runtime"
	"sync"
	"weak"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// A codec keeps the bytes of each message that it decodes. Encoding it again may give others, as for a map.
type codec struct {
	encoding.CodecV2
	// bodies has a []byte for the weak.Pointer of a message.
	bodies sync.Map
}

func newCodec() *codec { return &codec{CodecV2: encoding.GetCodecV2(proto.Name)} }

func (c *codec) Unmarshal(data mem.BufferSlice, message any) error {
	if address := addressOf(message); address != nil {
		key := weak.Make(address)
		// The messages of streams, and those that an earlier interceptor rejects, are never taken.
		if _, isReused := c.bodies.Swap(key, data.Materialize()); !isReused {
			runtime.AddCleanup(address, func(key weak.Pointer[byte]) { c.bodies.Delete(key) }, key)
		}
	}
	return c.CodecV2.Unmarshal(data, message)
}

func (c *codec) take(message any) ([]byte, bool) {
	found, _ := c.bodies.LoadAndDelete(weak.Make(addressOf(message)))
	body, ok := found.([]byte)
	return body, ok
}

// addressOf is nil for a value that has no address of its own.
func addressOf(message any) *byte {
	v := reflect.ValueOf(message)
	if v.Kind() != reflect.Pointer || v.Type().Elem().Size() == 0 {
		return nil
	}
	return (*byte)(v.UnsafePointer())
}
