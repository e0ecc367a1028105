apiVersion: v2
name: orlop-restore
description: The Jobs that the script deploy/helm/restore runs
version: 0.15.0
kubeVersion: ">=1.30.0-0"
