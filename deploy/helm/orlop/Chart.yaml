apiVersion: v2
name: orlop
description: An etcd-compatible key-value store whose members replace themselves
version: 0.15.0
appVersion: 3.7.5-orlop.1500
kubeVersion: ">=1.30.0-0"
