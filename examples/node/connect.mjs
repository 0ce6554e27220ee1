import { fileURLToPath } from 'node:url'
import grpc from '@grpc/grpc-js'
import loader from '@grpc/proto-loader'

const files = ['sidecarpb/sidecar.proto', 'feedpb/feed.proto'].map((name) => fileURLToPath(new URL(`../../${name}`, import.meta.url)))
const { sidecar, feed } = grpc.loadPackageDefinition(loader.loadSync(files, { longs: String, enums: String, defaults: true })).countinghouse
const options = { 'grpc.initial_reconnect_backoff_ms': 100, 'grpc.max_reconnect_backoff_ms': 500, 'grpc.enable_http_proxy': 0 }

export const { status } = grpc
export const connectSidecar = (address) => new sidecar.v1.Sidecar(address, grpc.credentials.createInsecure(), options)
export const connectFeed = (address) => new feed.v1.Feed(address, grpc.credentials.createInsecure(), options)
