apiVersion: v2
name: orlop-restore
description: Restores a stopped release of the orlop chart from its backup
version: 0.3.0
kubeVersion: ">=1.30.0-0"
