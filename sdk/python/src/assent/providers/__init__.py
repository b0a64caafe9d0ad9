"""Presets for payment providers (docs/payments.md). Each operation is a complete call.

It has its idempotency key, the responses that refuse it, and its compensation:

    payment = await flow.call("charge", Stripe().payment_intent({"amount": 900, "currency": "eur"}))

A payload is a mapping or a model with the provider's own field names. A result keeps the response's
other fields in `model_extra`.
"""

from pydantic import BaseModel, ConfigDict, Field
from typing_extensions import Unpack

from ..workflows import ProviderCall
from ._preset import Preset, PresetOptions

__all__ = [
    "Adyen",
    "AdyenResult",
    "PayPal",
    "PayPalOrder",
    "Resource",
    "Square",
    "SquareResult",
    "Stripe",
]


class _Response(BaseModel):
    model_config = ConfigDict(extra="allow")


class Resource(_Response):
    id: str
    status: str = ""


class AdyenResult(_Response):
    psp_reference: str = Field(alias="pspReference")
    result_code: str = Field(default="", alias="resultCode")
    """Only a payment has it."""


class PayPalPayments(_Response):
    captures: list[Resource] = []


class PayPalPurchaseUnit(_Response):
    payments: PayPalPayments = PayPalPayments()


class PayPalOrder(_Response):
    """Each purchase unit has its capture, whose id a refund needs."""

    id: str = ""
    status: str = ""
    purchase_units: list[PayPalPurchaseUnit] = []


class SquareResult(_Response):
    """It has the field of its operation."""

    payment: Resource | None = None
    refund: Resource | None = None


class Stripe(Preset):
    _NAME = "stripe"

    def payment_intent(
        self, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[Resource]:
        """Create, confirm and capture a PaymentIntent. A rollback refunds it."""
        return self._call("paymentIntent", None, payload, Resource, options)

    def authorize(
        self, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[Resource]:
        """Confirm a new PaymentIntent with manual capture. A rollback cancels or refunds it."""
        return self._call("authorize", None, payload, Resource, options)

    def capture(
        self, intent_id: str, payload: object = None, **options: Unpack[PresetOptions]
    ) -> ProviderCall[Resource]:
        """A rollback refunds it."""
        return self._call("capture", intent_id, payload, Resource, options)

    def refund(self, payload: object, **options: Unpack[PresetOptions]) -> ProviderCall[Resource]:
        """It is a pivot."""
        return self._call("refund", None, payload, Resource, options)

    def transfer(self, payload: object, **options: Unpack[PresetOptions]) -> ProviderCall[Resource]:
        """Send money to a connected account. A rollback reverses it."""
        return self._call("transfer", None, payload, Resource, options)


class Adyen(Preset):
    """By default it calls the test platform, because every live account has a URL of its own."""

    _NAME = "adyen"

    def payment(
        self, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[AdyenResult]:
        """A rollback reverses it, whether it has been captured or not."""
        return self._call("payment", None, payload, AdyenResult, options)

    def capture(
        self, psp_reference: str, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[AdyenResult]:
        """It is a pivot."""
        return self._call("capture", psp_reference, payload, AdyenResult, options)

    def refund(
        self, psp_reference: str, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[AdyenResult]:
        """It is a pivot."""
        return self._call("refund", psp_reference, payload, AdyenResult, options)


class PayPal(Preset):
    _NAME = "paypal"

    def capture_order(
        self, order_id: str, payload: object = None, **options: Unpack[PresetOptions]
    ) -> ProviderCall[PayPalOrder]:
        """Capture an approved order. A rollback refunds each of its purchase units."""
        return self._call("captureOrder", order_id, payload, PayPalOrder, options)

    def refund(
        self, capture_id: str, payload: object = None, **options: Unpack[PresetOptions]
    ) -> ProviderCall[Resource]:
        """It is a pivot, and refunds the whole capture unless the payload has an amount."""
        return self._call("refund", capture_id, payload, Resource, options)


class Square(Preset):
    _NAME = "square"

    def payment(
        self, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[SquareResult]:
        """Create and complete a payment. A rollback refunds it."""
        return self._call("payment", None, payload, SquareResult, options)

    def refund(
        self, payload: object, **options: Unpack[PresetOptions]
    ) -> ProviderCall[SquareResult]:
        """It is a pivot."""
        return self._call("refund", None, payload, SquareResult, options)
