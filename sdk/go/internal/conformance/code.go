package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"

	"assent.example/assent"
	"assent.example/assent/durable"
)

// runCode reports its call to the suite, and does what the response says.
func runCode(ctx context.Context, address string, report object) (any, error) {
	branch, ok := assent.BranchFrom(ctx)
	if !ok {
		return nil, errors.New("the context has no branch")
	}
	body, err := json.Marshal(report)
	if err != nil {
		return nil, err
	}
	query := url.Values{"gid": {branch.GID}, "trans_type": {branch.TransType}, "branch_id": {branch.BranchID}, "op": {branch.Op}}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address+"?"+query.Encode(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var instruction struct {
		Return               any
		Fail, Ongoing, Throw string
		Unrecordable         bool
	}
	switch err := json.NewDecoder(response.Body).Decode(&instruction); {
	case err != nil:
		return nil, err
	case instruction.Fail != "":
		return nil, assent.Fail("%s", instruction.Fail)
	case instruction.Ongoing != "":
		return nil, fmt.Errorf("%w: %s", assent.ErrOngoing, instruction.Ongoing)
	case instruction.Throw != "":
		return nil, errors.New(instruction.Throw)
	case instruction.Unrecordable:
		return math.NaN(), nil
	}
	return instruction.Return, nil
}

// runAttempt is runCode for a step, a compensation or a cleanup.
func runAttempt(ctx context.Context, address string, argument any, hasKey bool) (any, error) {
	report := object{"argument": argument, "attempt": durable.Attempt(ctx)}
	if branch, _ := assent.BranchFrom(ctx); !branch.EffectsRemain() {
		report["isAllUndone"] = true
	}
	if hasKey {
		report["idempotencyKey"] = durable.IdempotencyKey(ctx)
	}
	return runCode(ctx, address, report)
}
