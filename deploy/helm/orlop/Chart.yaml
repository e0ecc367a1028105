apiVersion: v2
name: orlop
description: An etcd-compatible key-value store whose members replace themselves
version: 0.13.0
appVersion: 3.7.1-orlop.1300
kubeVersion: ">=1.30.0-0"
