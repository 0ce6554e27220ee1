// Trades on a playground with ccxt, a library of many trading bots. `make ccxt` runs it.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import ccxt from 'ccxt'
import { Playground, client, until } from './playground.mjs'

const s = 'IF2501/CNY:CNY'
let playground, where, x

before(async () => {
  playground = new Playground()
  where = await playground.ready
  x = client(where)
  await x.loadHttpProxyAgent() // ccxt wants it for addresses that begin with ws://
  await x.loadMarkets()
}, { timeout: 120_000 })

after(async () => {
  await x?.close()
  await playground?.stop()
  setTimeout(() => process.exit(), 1000).unref() // ccxt's timers
}, { timeout: 60_000 })

const soon = (promise, what) => Promise.race([promise, pause(20_000, null, { ref: false }).then(() => { throw new Error(`nothing in 20 s: ${what}`) })])

test('market data', async () => {
  assert.deepEqual(Object.keys(x.markets).sort(), ['IC2501/CNY:CNY', s, 'IH2501/CNY:CNY'])
  assert.equal(x.markets[s].contractSize, 300)
  assert.equal(x.markets[s].precision.price, 0.2)
  const book = await x.fetchOrderBook(s)
  assert.ok(book.bids[0][0] < book.asks[0][0])
  const [trade] = await until('a trade', async () => { const all = await x.fetchTrades(s, undefined, 1); return all.length && all })
  assert.ok(trade.price > 3000 && trade.amount >= 1 && Math.abs(trade.cost - trade.price * trade.amount * 300) < 0.001, JSON.stringify(trade))
  const bars = await x.fetchOHLCV(s, '1m')
  assert.ok(bars.length && bars.every(([, open, high, low, close]) => low <= Math.min(open, close) && high >= Math.max(open, close)))
  const ticker = await x.fetchTicker(s)
  assert.ok(ticker.last > 3000 && Math.abs(ticker.vwap / ticker.last - 1) < 0.1, JSON.stringify(ticker))
  assert.equal(Object.keys(await x.fetchTickers()).length, 3)
  assert.equal(Object.keys(await x.fetchBidsAsks()).length, 3)
  assert.ok((await x.fetchOpenInterest(s)).openInterestAmount >= 0)
})

test('an order is placed, found and cancelled', async () => {
  const o = await x.createOrder(s, 'limit', 'buy', 2, 3800, { clientOrderId: 'mine' })
  assert.equal(o.status, 'open')
  assert.deepEqual((await x.fetchOpenOrders(s)).map(o => [o.id, o.clientOrderId, o.price, o.remaining]), [[o.id, 'mine', 3800, 2]])
  assert.equal((await x.fetchOrder(undefined, s, { clientOrderId: 'mine' })).id, o.id)
  assert.equal((await x.editOrder(o.id, s, 'limit', 'buy', 3, 3800.2)).amount, 3)
  assert.equal((await x.cancelOrder(o.id, s)).status, 'canceled')
  assert.equal((await x.fetchOrder(o.id, s)).status, 'canceled')
  await assert.rejects(x.cancelOrder(o.id, s), ccxt.OrderNotFound)
  await x.createOrder(s, 'limit', 'buy', 1, 3800)
  await x.cancelAllOrders(s)
  assert.deepEqual(await x.fetchOpenOrders(s), [])
})

test('several orders in a call, and all orders', async () => {
  const orders = [3800, 3801].map(price => ({ symbol: s, type: 'limit', side: 'buy', amount: 1, price }))
  const ids = (await x.createOrders(orders)).map(o => o.id)
  assert.deepEqual((await x.fetchOpenOrders(s)).map(o => o.id), ids)
  assert.deepEqual((await x.cancelOrders(ids, s)).map(o => o.status), ['canceled', 'canceled'])
  assert.deepEqual((await x.fetchOrders(s)).slice(-2).map(o => o.id), ids)
  assert.deepEqual((await x.fetchCanceledOrders(s)).slice(-2).map(o => o.id), ids)
})

test('no order leaves over WebSocket', async () => {
  assert.doesNotMatch(JSON.stringify(x.urls.api), /binance\.(com|vision)/)
  await assert.rejects(x.createOrderWs(s, 'limit', 'buy', 1, 3800), /not over WebSocket/)
  assert.deepEqual(await x.fetchOpenOrders(s), [])
})

test('the Python example of docs/clients/http.md', () => {
  const text = readFileSync('../../../docs/clients/http.md', 'utf8').match(/^    import json[^]*?(?=^\S)/m)[0].replaceAll(/^    /gm, '')
  const [code, printed] = text.split('\n\nORDER_STATE_RESTING').map((part, i) => i ? 'ORDER_STATE_RESTING' + part : part)
  assert.equal(execFileSync('python3', ['-c', code.replace('http://127.0.0.1:8080', where.http)], { encoding: 'utf8' }).trim(), printed.trim())
})

test('what trading costs is told', async () => {
  const fee = await x.fetchTradingFee(s)
  assert.deepEqual([fee.maker, fee.taker], [0.000023, 0.000023])
  const [tier] = (await x.fetchLeverageTiers([s]))[s]
  assert.deepEqual([tier.maxLeverage, tier.maintenanceMarginRate], [8, 0.12])
})

test('a position is opened and closed', async () => {
  const before = await x.fetchBalance()
  const o = await x.createOrder(s, 'market', 'buy', 3)
  assert.equal(o.status, 'closed')
  assert.equal(o.filled, 3)
  const [p] = await x.fetchPositions([s])
  assert.deepEqual([p.side, p.contracts, p.contractSize], ['long', 3, 300])
  assert.ok(Math.abs(p.entryPrice - o.average) < 0.001)
  const during = await x.fetchBalance()
  assert.ok(during.CNY.used > 0 && during.CNY.free < before.CNY.free)
  await assert.rejects(x.createOrder(s, 'market', 'buy', 1, undefined, { reduceOnly: true }), ccxt.InvalidOrder)
  for (const reduceOnly of [true, false]) {
    const { id } = await x.createOrder(s, 'limit', 'sell', 1, 4100, { reduceOnly })
    assert.equal((await x.fetchOpenOrders(s)).find(open => open.id === id).reduceOnly, reduceOnly)
    assert.equal((await x.cancelOrder(id, s)).reduceOnly, reduceOnly)
  }
  await x.createOrder(s, 'market', 'sell', 3, undefined, { reduceOnly: true })
  assert.deepEqual(await x.fetchPositions([s]), [])
  const mine = await until('my trades', async () => { const all = await x.fetchMyTrades(s); return all.reduce((n, t) => n + t.amount, 0) >= 6 && all })
  assert.ok(mine.every(t => t.fee.cost > 0 && t.fee.currency === 'CNY' && t.takerOrMaker === 'taker'))
})

test('a loss is stopped', async () => {
  const last = (await x.fetchTicker(s)).last
  await assert.rejects(x.createOrder(s, 'market', 'buy', 1, undefined, { triggerPrice: last - 50 }), ccxt.InvalidOrder)
  const far = await x.createOrder(s, 'limit', 'buy', 1, last - 100, { takeProfitPrice: last - 100 })
  assert.deepEqual([far.status, far.triggerPrice], ['open', last - 100])
  assert.deepEqual((await x.fetchOpenOrders(s, undefined, undefined, { trigger: true })).map(o => o.id), [far.id])
  assert.equal((await x.fetchOrder(far.id, s, { trigger: true })).status, 'open')
  await x.cancelOrder(far.id, s, { trigger: true })
  assert.deepEqual(await x.fetchOpenOrders(s, undefined, undefined, { trigger: true }), [])
  // The market moves, and one of these prices comes.
  const both = []
  for (const triggerPrice of [last + 1, last - 1]) {
    const side = triggerPrice > last ? 'buy' : 'sell'
    try { both.push(await x.createOrder(s, 'market', side, 1, undefined, { triggerPrice })) } catch (e) { assert.ok(e instanceof ccxt.InvalidOrder) } // it has come already
  }
  if (both.length === 2) await until('one is triggered', async () => (await Promise.all(both.map(o => x.fetchOrder(o.id, s, { trigger: true })))).some(o => o.status === 'closed'))
  await x.cancelAllOrders(s, { trigger: true })
  for (const p of await x.fetchPositions([s])) await x.createOrder(s, 'market', p.side === 'long' ? 'sell' : 'buy', p.contracts, undefined, { reduceOnly: true })
})

test('orders that do not rest, and orders that are refused', async () => {
  assert.equal((await x.createOrder(s, 'limit', 'buy', 1, 3800, { timeInForce: 'IOC' })).status, 'expired')
  assert.equal((await x.createOrder(s, 'limit', 'buy', 1, 3800, { timeInForce: 'FOK' })).status, 'expired')
  await assert.rejects(x.createOrder(s, 'limit', 'buy', 1, 4100, { postOnly: true }), ccxt.InvalidOrder)
  await assert.rejects(x.createOrder(s, 'limit', 'buy', 1, 9999), ccxt.BadRequest)
  await assert.rejects(x.setLeverage(10, s), ccxt.BadRequest)
  assert.equal(Number((await x.setLeverage(2, s)).leverage), 8) // that of the terms
  const stranger = client(where)
  stranger.secret = 'guessed'
  await assert.rejects(stranger.fetchBalance(), ccxt.AuthenticationError)
})

// held waits until a stream tells of a position.
async function held() {
  for (;;) {
    const all = await x.watchPositions([s])
    if (all.length) return all
  }
}

test('streams', { timeout: 120_000 }, async () => {
  assert.ok((await soon(x.watchTrades(s), 'trades')).length)
  assert.ok((await soon(x.watchOHLCV(s, '1m'), 'bars')).length)
  assert.ok((await soon(x.watchTicker(s), 'ticker')).last > 3000)
  assert.ok((await soon(x.watchBidsAsks([s]), 'best prices'))[s].bid > 3000)
  for (const end = Date.now() + 5000; Date.now() < end;) await soon(x.watchOrderBook(s), 'book')
  // The book that was put together from messages is the one that the exchange has.
  for (let compared = 0; compared < 5;) {
    const asked = await x.fetchOrderBook(s, 100), followed = x.orderbooks[s]
    if (followed.nonce !== asked.nonce) continue // another message has come already
    assert.deepEqual([[...followed.bids].slice(0, 100), [...followed.asks].slice(0, 100)], [asked.bids, asked.asks])
    compared++
  }
  const orders = x.watchOrders(s), trades = x.watchMyTrades(s), balance = x.watchBalance(), positions = held()
  await pause(1000) // until ccxt has subscribed, which it does not tell
  const o = await x.createOrder(s, 'market', 'buy', 1)
  assert.equal((await soon(orders, 'orders')).at(-1).id, o.id)
  assert.equal((await soon(trades, 'own trades')).at(-1).order, o.id)
  assert.ok((await soon(balance, 'balance')).CNY.total > 0)
  assert.equal((await soon(positions, 'positions'))[0].side, 'long')
  await x.createOrder(s, 'market', 'sell', 1, undefined, { reduceOnly: true })
})

test('a gateway and an exchange die', { timeout: 120_000 }, async () => {
  const rests = await x.createOrder(s, 'limit', 'buy', 2, 3800, { clientOrderId: 'before' })
  const filled = await x.createOrder(s, 'market', 'buy', 1, undefined, { clientOrderId: 'done before' })
  process.kill(where.processes.find(p => p.name === 'gateway').pid, 'SIGKILL')
  await until('the gateway runs again', () => playground.notes.includes('gateway runs again') && x.fetchTime())
  assert.equal((await x.fetchOrder(undefined, s, { clientOrderId: 'before' })).id, rests.id)
  assert.equal((await x.fetchOrder(undefined, s, { clientOrderId: 'done before' })).status, 'closed')
  assert.equal((await x.fetchOrder(filled.id, s)).average, filled.average)
  for (const p of where.processes.filter(p => p.name.startsWith('exchange'))) {
    process.kill(p.pid, 'SIGKILL')
    const o = await x.createOrder(s, 'limit', 'buy', 1, 3800) // the bot notices nothing
    assert.equal((await x.fetchOrder(o.id, s)).status, 'open')
    await until(`${p.name} runs again`, () => playground.notes.includes(`${p.name} runs again`))
    await pause(3000) // until it can take over
  }
  const sold = (async () => {
    for (;;) try {
      const seen = (await x.watchOrders(s)).find(o => o.clientOrderId === 'the last' && o.status === 'closed')
      if (seen) return seen
    } catch (e) { if (!(e instanceof ccxt.NetworkError)) throw e } // the stream from before has ended
  })()
  await pause(1000)
  const o = await x.createOrder(s, 'market', 'sell', 1, undefined, { reduceOnly: true, clientOrderId: 'the last' })
  assert.equal((await soon(sold, 'orders after all that')).id, o.id)
  await x.cancelAllOrders(s)
  assert.deepEqual(await x.fetchOpenOrders(s), [])
})
