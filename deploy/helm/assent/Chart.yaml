apiVersion: v2
name: assent
description: A Raft-replicated transaction coordinator that speaks the protocol of dtm
type: application
# `npm run manifests` takes both versions from package.json.
version: 1.0.0-rc.7
appVersion: 1.0.0-rc.7
# Older versions lack the preStop sleep action.
kubeVersion: ">=1.30.0-0"
