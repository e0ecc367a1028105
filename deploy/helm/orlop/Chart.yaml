apiVersion: v2
name: orlop
description: An etcd-compatible key-value store whose members replace themselves
version: 0.14.0
appVersion: 3.7.5-orlop.1400
kubeVersion: ">=1.30.0-0"
