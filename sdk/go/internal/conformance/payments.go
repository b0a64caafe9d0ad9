package main

// The statement preset, and the command forwardWebhook.

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"

	"assent.example/assent"
	"assent.example/assent/providers"
)

type status struct {
	Status any `json:"status"`
}

func (in *interpreter) preset(s statement) future {
	id, _ := in.value(s.ID).(string)
	p := in.value(s.Payload)
	stripe, adyen, paypal, square := providers.Stripe.At(s.URL), providers.Adyen.At(s.URL), providers.PayPal.At(s.URL), providers.Square.At(s.URL)
	step := map[string]providers.Step[status]{
		"stripe.paymentIntent": providers.As[status](stripe.PaymentIntent(p)),
		"stripe.authorize":     providers.As[status](stripe.Authorize(p)),
		"stripe.capture":       providers.As[status](stripe.Capture(id, p)),
		"stripe.refund":        providers.As[status](stripe.Refund(p)),
		"stripe.transfer":      providers.As[status](stripe.Transfer(p)),
		"adyen.payment":        providers.As[status](adyen.Payment(p)),
		"adyen.capture":        providers.As[status](adyen.Capture(id, p)),
		"adyen.refund":         providers.As[status](adyen.Refund(id, p)),
		"paypal.captureOrder":  providers.As[status](paypal.CaptureOrder(id, p)),
		"paypal.refund":        providers.As[status](paypal.Refund(id, p)),
		"square.payment":       providers.As[status](square.Payment(p)),
		"square.refund":        providers.As[status](square.Refund(p)),
	}[s.Provider+"."+s.Operation]
	if s.AcceptPending {
		step = step.AcceptPending()
	}
	started := step.CallAsync(in.flow, s.Name)
	return future{started, func() (any, error) {
		result, err := started.Get()
		return result.Status, err
	}}
}

func (a *app) forwardWebhook(ctx context.Context, c command) error {
	preset := map[string]providers.Preset{
		"stripe": providers.Stripe.At(c.URL).Preset, "adyen": providers.Adyen.At(c.URL).Preset,
		"paypal": providers.PayPal.At(c.URL).Preset, "square": providers.Square.At(c.URL).Preset,
	}[c.Provider]
	request := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(c.Body))
	for name, value := range c.Headers {
		request.Header.Set(name, value)
	}
	options := assent.WebhookOptions{Secrets: []assent.Secret{assent.SecretText(c.Secret)}, URL: c.WebhookURL}
	return a.client.ForwardWebhook(ctx, preset.Webhooks(), request, options)
}
