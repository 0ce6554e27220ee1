// node engine.mjs ADDRESS[,ADDRESS] LAST [NAME]
//
// Stands for your own matching engine: it stores made-up trades through a sidecar, up to number LAST. Kill either
// program at any time and start it again, or let a standby take over, and each trade is stored once.
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connectSidecar, status } from './connect.mjs'

const [addresses, last, engine = 'example'] = process.argv.slice(2)
const deadlineMillis = 2000
const temporary = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED, status.RESOURCE_EXHAUSTED]
let sidecar = connectSidecar(addresses)

// All calls are idempotent, so a call without an answer is made again. It gets a new connection, because the old one may
// lead to a dead machine.
async function call(method, request) {
  for (;; await pause(100)) {
    try {
      return await promisify(sidecar[method]).call(sidecar, { ...request, engine }, { deadline: Date.now() + deadlineMillis })
    } catch (error) {
      if (!temporary.includes(error.code)) throw error
      sidecar.close()
      sidecar = connectSidecar(addresses)
    }
  }
}

// The transactions that are not durable yet, by number. A takeover may lose them, and they are then sent again.
const kept = new Map()

function transaction(n) {
  const trade = { tradeId: String(n), price: `100.${String(n % 100n).padStart(2, '0')}`, quantity: '0.3', takerSide: 'SIDE_BUY' }
  if (!kept.has(n)) kept.set(n, { sequence: String(n), events: [{ instrument: 'XYZ', trade }] })
  return kept.get(n)
}

function dropDurable({ durableSequence }) {
  for (const n of kept.keys()) {
    if (n > BigInt(durableSequence)) break
    kept.delete(n)
  }
}

async function publishTheRest() {
  const stored = await call('publish', { after: '0', durable: true })
  console.log('continuing after', stored.sequence)
  let after = BigInt(stored.sequence)
  for (; after < BigInt(last); after++) {
    dropDurable(await call('publish', { after: String(after), transactions: [transaction(after + 1n)] }))
  }
  dropDurable(await call('publish', { after: String(after), durable: true }))
  console.log('durable through', String(after))
}

for (;;) {
  try {
    await publishTheRest()
    break
  } catch (error) {
    if (error.code === status.FAILED_PRECONDITION) continue // a takeover has lost transactions that were not durable
    console.error('stopping:', error.details ?? error.message)
    process.exit(1)
  }
}
sidecar.close()
