#!/usr/bin/env bash
# Puts the payment servers of test/sdk/payment-providers into a folder. Name this folder in ASSENT_PROVIDERS.
set -euo pipefail
folder="${1:?usage: test/sdk/payment-providers/install.sh FOLDER}"
python3 -m venv "$folder"
"$folder/bin/python" -m pip install --quiet --disable-pip-version-check -r "$(dirname "$0")/requirements.txt"
