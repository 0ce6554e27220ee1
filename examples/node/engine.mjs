// node engine.mjs ADDRESS LAST
//
// Stands for your own matching engine: it stores made-up trades through a sidecar, up to number LAST. Kill either
// program at any time and start it again, and each trade is stored once.
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connectSidecar, status } from './connect.mjs'

const [address, last] = process.argv.slice(2)
const sidecar = connectSidecar(address)

// All calls are idempotent, so a call without an answer is simply made again.
async function call(method, request) {
  for (;; await pause(100)) {
    try {
      return await promisify(sidecar[method]).call(sidecar, request)
    } catch (error) {
      if (error.code === status.ABORTED) {
        console.error('stopping:', error.details) // another writer has taken over
        process.exit(1)
      }
      if (![status.UNAVAILABLE, status.CANCELLED, status.RESOURCE_EXHAUSTED].includes(error.code)) throw error
    }
  }
}

let { sequence } = await call('list', { listings: [{ instrument: 'XYZ', tick: '0.01' }] })
console.log('continuing after', sequence)
for (let n = BigInt(sequence) + 1n; n <= BigInt(last); n++) {
  sequence = String(n)
  const trade = { tradeId: sequence, price: `100.${String(n % 100n).padStart(2, '0')}`, volume: 3, takerSide: 'SIDE_BUY' }
  await call('publish', { transactions: [{ sequence, events: [{ instrument: 'XYZ', trade }] }] })
}
await call('publish', { after: sequence, durable: true })
console.log('durable through', sequence)
sidecar.close()
