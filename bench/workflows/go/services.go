package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

type Order struct {
	ID   string `json:"id"`
	Item string `json:"item"`
	Card string `json:"card"`
}

type Approval struct {
	Approved bool `json:"approved"`
}

type Payment struct {
	PaymentID string `json:"paymentId"`
}

// services is the URL of the stock and payment services.
var services string

func serviceHandler(called func(effect, id string)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var order Order
		check(json.NewDecoder(r.Body).Decode(&order))
		effect := r.URL.Path[1:]
		called(effect, order.ID)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Assent-Barrier", "none")
		if effect == "charge" && order.Card == "valid" {
			fmt.Fprintf(w, `{"paymentId":"pay-%s"}`, order.ID)
			return
		}
		if effect == "charge" {
			w.WriteHeader(http.StatusConflict)
		}
		fmt.Fprint(w, "{}")
	}
}

// pooled keeps a connection for each client. The default keeps two.
var pooled = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}}

var errDeclined = errors.New("declined")

// post is how Restate's steps call a service.
func post(effect string, order Order) (payment Payment, err error) {
	body, _ := json.Marshal(order)
	response, err := pooled.Post(services+"/"+effect, "application/json", bytes.NewReader(body))
	if err != nil {
		return payment, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return payment, err
	}
	if response.StatusCode == http.StatusConflict {
		return payment, errDeclined
	}
	return payment, json.Unmarshal(body, &payment)
}
