// Loads the protos. The files and options must match those in ./generate.
import { join } from 'node:path'
import { loadPackageDefinition } from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import type { ProtoGrpcType as Custom } from './generated/custom.js'
import type { ProtoGrpcType as Core } from './generated/generated.js'
import type { ProtoGrpcType as Objects } from './generated/object.js'

const files = ['muster/api/v1/object.proto', 'muster/custom/v1/custom.proto', 'k8s.io/api/core/v1/generated.proto']
const includeDirs = [join(import.meta.dirname, '../generated/protos')]
// Do not set `defaults`: an update would then set every absent field, such as runAsUser, to zero.
const definition = loadSync(files, { includeDirs, longs: String, enums: String, arrays: true })

export const { k8s, muster } = loadPackageDefinition(definition) as unknown as Objects & Custom & Core
