apiVersion: v2
name: skein
description: A clustered, in-memory data store that speaks RESP, the protocol of Redis
type: application
version: 0.6.0
appVersion: "0.6.0"
# The preStop action `sleep`, and match conditions of topology spread, are there without a feature gate from 1.30 on.
kubeVersion: ">=1.30.0-0"
keywords: [redis, valkey, cache, database, cluster]
