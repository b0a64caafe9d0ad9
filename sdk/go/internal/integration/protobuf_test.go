package integration

import (
	"bytes"
	"errors"
	"testing"

	"google.golang.org/protobuf/types/known/structpb"

	"assent.example/assent"
	"assent.example/assent/assenttest"
	"assent.example/assent/grpcbranch"
)

func TestARetryWithAProtobufMap(t *testing.T) {
	node := assenttest.Start(t)
	encode := func(fields map[string]any) []byte { return must(grpcbranch.Marshal(must(structpb.NewStruct(fields)))) }
	// The delay keeps the cluster from calling the method.
	submit := func(payload []byte) error {
		return node.NewClient(assent.Options{}).SubmitMsg(t.Context(), t.Name(), assent.Msg{
			Steps: []assent.MsgStep{{Action: "127.0.0.1:1/bank.Bank/Debit", Payload: payload}}, Delay: 1 << 50, Options: assent.TxOptions{BranchProtocol: "grpc"},
		})
	}
	for range 20 {
		is(t, submit(encode(map[string]any{"cents": 10, "city": "Berlin", "ride": "17"})), nil)
	}
	inOtherOrder := func(cents int) []byte {
		return bytes.Join([][]byte{encode(map[string]any{"ride": "17"}), encode(map[string]any{"cents": cents, "city": "Berlin"})}, nil)
	}
	is(t, submit(inOtherOrder(10)), assent.ErrOutcomeUnknown)
	err := submit(inOtherOrder(20))
	is(t, err, assent.ErrGIDTaken)
	equal(t, errors.Is(err, assent.ErrOutcomeUnknown), false)
}
