apiVersion: v2
name: admit
description: Distributed rate limits, concurrency limits and fair scheduling
type: application
version: 0.7.0
kubeVersion: ">=1.26.0-0"
