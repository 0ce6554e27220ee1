import { fileURLToPath } from 'node:url'
import grpc from '@grpc/grpc-js'
import loader from '@grpc/proto-loader'

const files = ['sidecarpb/sidecar.proto', 'feedpb/feed.proto'].map((name) => fileURLToPath(new URL(`../../${name}`, import.meta.url)))
const { sidecar, feed } = grpc.loadPackageDefinition(loader.loadSync(files, { longs: String, enums: String, defaults: true })).countinghouse
const options = {
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 500,
  'grpc.enable_http_proxy': 0,
  'grpc.use_local_subchannel_pool': 1, // or a new client would get the old connection
  'grpc.keepalive_time_ms': 2000, // pings end a stream from a dead machine
  'grpc.keepalive_timeout_ms': 2000,
}

// Each new client takes the next of the addresses. With a Service or a load balancer, one is enough.
let clients = 0
function connect(Client, addresses) {
  const all = addresses.split(',')
  return new Client(all[clients++ % all.length], grpc.credentials.createInsecure(), options)
}

export const { status } = grpc
export const connectSidecar = (addresses) => connect(sidecar.v1.Sidecar, addresses)
export const connectFeed = (addresses) => connect(feed.v1.Feed, addresses)
