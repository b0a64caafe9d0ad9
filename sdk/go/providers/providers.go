// Package providers has presets for payment providers. Each operation is a complete step, with its idempotency key,
// the responses that refuse it, and its compensation:
//
//	intent, err := providers.Stripe.PaymentIntent(payload).Call(flow, "charge")
//
// A step whose provider decides later waits for the result. Pass the provider's webhooks to
// [assent.Client.ForwardWebhook], which Adyen's preset cannot do without.
//
// A payload is a struct or a map with the provider's own field names. A mistake in a step is reported when it is
// used, before anything is sent. See docs/payments.md.
package providers

// The presets. Adyen calls the test platform, because every live account has a URL of its own. Give that to At.
var (
	Stripe = StripePreset{presetOf("stripe")}
	Adyen  = AdyenPreset{presetOf("adyen")}
	PayPal = PayPalPreset{presetOf("paypal")}
	Square = SquarePreset{presetOf("square")}
)

// A Resource has the fields of a response that the presets rely on. [As] gives a step another result.
type Resource struct {
	ID     string `json:"id"`
	Status string `json:"status,omitempty"`
}

// StripePreset is the type of [Stripe].
type StripePreset struct{ Preset }

// At returns the preset with another base URL.
func (p StripePreset) At(url string) StripePreset { return StripePreset{p.at(url)} }

// PaymentIntent creates, confirms and captures a PaymentIntent. A rollback refunds it.
func (p StripePreset) PaymentIntent(payload any) Step[Resource] {
	return stepOf[Resource](p.Preset, "paymentIntent", "", payload)
}

// Authorize creates and confirms a PaymentIntent with manual capture. A rollback cancels it, or refunds it if
// somebody else has captured it.
func (p StripePreset) Authorize(payload any) Step[Resource] {
	return stepOf[Resource](p.Preset, "authorize", "", payload)
}

// Capture captures a PaymentIntent. The payload may be nil. A rollback refunds it.
func (p StripePreset) Capture(id string, payload any) Step[Resource] {
	return stepOf[Resource](p.Preset, "capture", id, payload)
}

// Refund is a pivot.
func (p StripePreset) Refund(payload any) Step[Resource] {
	return stepOf[Resource](p.Preset, "refund", "", payload)
}

// Transfer sends money to a connected account. A rollback reverses it.
func (p StripePreset) Transfer(payload any) Step[Resource] {
	return stepOf[Resource](p.Preset, "transfer", "", payload)
}

// AdyenPreset is the type of [Adyen].
type AdyenPreset struct{ Preset }

// An AdyenResult has a ResultCode only for a payment.
type AdyenResult struct {
	PSPReference string `json:"pspReference"`
	ResultCode   string `json:"resultCode,omitempty"`
}

// At returns the preset with another base URL.
func (p AdyenPreset) At(url string) AdyenPreset { return AdyenPreset{p.at(url)} }

// Payment is reversed by a rollback, whether it has been captured or not.
func (p AdyenPreset) Payment(payload any) Step[AdyenResult] {
	return stepOf[AdyenResult](p.Preset, "payment", "", payload)
}

// Capture is a pivot.
func (p AdyenPreset) Capture(pspReference string, payload any) Step[AdyenResult] {
	return stepOf[AdyenResult](p.Preset, "capture", pspReference, payload)
}

// Refund is a pivot.
func (p AdyenPreset) Refund(pspReference string, payload any) Step[AdyenResult] {
	return stepOf[AdyenResult](p.Preset, "refund", pspReference, payload)
}

// PayPalPreset is the type of [PayPal].
type PayPalPreset struct{ Preset }

// A PayPalOrder has a capture in each purchase unit.
type PayPalOrder struct {
	Resource
	PurchaseUnits []struct {
		Payments struct {
			Captures []Resource `json:"captures"`
		} `json:"payments"`
	} `json:"purchase_units"`
}

// At returns the preset with another base URL.
func (p PayPalPreset) At(url string) PayPalPreset { return PayPalPreset{p.at(url)} }

// CaptureOrder captures an approved order. The payload may be nil. A rollback refunds each of its purchase units.
func (p PayPalPreset) CaptureOrder(id string, payload any) Step[PayPalOrder] {
	return stepOf[PayPalOrder](p.Preset, "captureOrder", id, payload)
}

// Refund is a pivot. It refunds the whole capture, unless the payload has an amount.
func (p PayPalPreset) Refund(captureID string, payload any) Step[Resource] {
	return stepOf[Resource](p.Preset, "refund", captureID, payload)
}

// SquarePreset is the type of [Square].
type SquarePreset struct{ Preset }

// A SquareResult has the field of its operation.
type SquareResult struct {
	Payment Resource `json:"payment,omitzero"`
	Refund  Resource `json:"refund,omitzero"`
}

// At returns the preset with another base URL.
func (p SquarePreset) At(url string) SquarePreset { return SquarePreset{p.at(url)} }

// Payment creates and completes a payment. A rollback refunds it.
func (p SquarePreset) Payment(payload any) Step[SquareResult] {
	return stepOf[SquareResult](p.Preset, "payment", "", payload)
}

// Refund is a pivot.
func (p SquarePreset) Refund(payload any) Step[SquareResult] {
	return stepOf[SquareResult](p.Preset, "refund", "", payload)
}
