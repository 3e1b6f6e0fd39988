# None of these says what the cluster has.
{apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {ports: [{port: 81}]}}
---
{apiVersion: v1, kind: Secret, metadata: {name: placeholder}, data: {key: <yours>}}
