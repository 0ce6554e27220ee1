// Trades on a playground with contracts of size 1: with the libraries binance and go-binance, and with the calls of
// ccxt that freqtrade makes. `make ccxt` runs it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import dns from 'node:dns'
import { after, before, test } from 'node:test'
import { USDMClient, WebsocketClient } from 'binance'
import ccxt from 'ccxt'
import { Playground, client, until } from './playground.mjs'

// The playground's address needs no lookup, so a URL that was overlooked fails here.
dns.lookup = host => { throw new Error(`${host} is not the playground`) }

const symbol = 'SOLUSDT', bid = { symbol, side: 'BUY', type: 'LIMIT', timeInForce: 'GTC', quantity: 1, price: 110 }
let playground, where, keys, rest

before(async () => {
  playground = new Playground('--perpetuals', '--listen', '127.0.0.1:0')
  where = await playground.ready
  keys = { api_key: where.futures.key, api_secret: where.futures.secret }
  rest = new USDMClient({ ...keys, baseUrl: where.http }, { proxy: false })
}, { timeout: 120_000 })

after(async () => {
  await playground?.stop()
  setTimeout(() => process.exit(), 1000).unref() // the libraries' timers
}, { timeout: 60_000 })

test('binance trades and listens', async t => {
  const ws = new WebsocketClient({ ...keys, wsUrl: where.http.replace('http', 'ws'), restOptions: { baseUrl: where.http }, requestOptions: { proxy: false } }, { trace() {}, info() {}, error: console.error })
  t.after(() => ws.closeAll())
  const events = []
  let open = false
  ws.on('message', m => events.push(m.data ?? m)).on('open', () => { open = true })
  await ws.subscribeUsdFuturesUserDataStream()
  await until('the account stream opens', () => open)
  ws.subscribe(['solusdt@forceOrder', 'solusdt@markPrice@1s'], 'usdmMarket') // the first does not exist

  const { orderId } = await rest.submitNewOrder({ ...bid })
  assert.equal((await rest.modifyOrder({ symbol, orderId, side: 'BUY', quantity: 2, price: 111 })).origQty, '2')
  assert.equal((await rest.cancelOrder({ symbol, orderId })).status, 'CANCELED')
  assert.equal((await rest.submitNewOrder({ symbol, side: 'BUY', type: 'MARKET', quantity: 1 })).status, 'FILLED')
  assert.equal((await rest.getPositionsV3({ symbol }))[0].positionAmt, '1')
  const { algoId } = await rest.submitNewAlgoOrder({ algoType: 'CONDITIONAL', symbol, side: 'SELL', type: 'STOP_MARKET', triggerPrice: 110, closePosition: 'true' })
  await rest.cancelAlgoOrder({ algoId })
  assert.equal((await rest.getAlgoOrder({ algoId })).algoStatus, 'CANCELED')
  const close = { symbol, side: 'SELL', type: 'MARKET', quantity: 5, reduceOnly: 'true' }
  assert.equal((await rest.submitNewOrder({ ...close })).executedQty, '1')
  await assert.rejects(rest.submitNewOrder({ ...close }), { code: -2022 })
  for (const e of ['ORDER_TRADE_UPDATE', 'ALGO_UPDATE', 'ACCOUNT_UPDATE', 'markPriceUpdate']) await until(e, () => events.some(m => m.e === e))
})

test('go-binance trades and listens', () => {
  const run = spawnSync('../../../bin/gobinance.test', ['-test.timeout=2m', '-url', where.http, '-key', keys.api_key, '-secret', keys.api_secret], { encoding: 'utf8' })
  assert.equal(run.status, 0, run.error ?? run.stdout + run.stderr)
})

test('ccxt has what freqtrade asks for', async () => {
  const x = client(where), s = 'SOL/USDT:USDT'
  x.enableRateLimit = false
  assert.equal((await x.loadMarkets())[s].contractSize, 1)
  await x.setMarginMode('cross', s)
  await assert.rejects(x.setMarginMode('isolated', s), /-1020/)
  await x.setLeverage(1, s)
  for (const [open, close] of [['buy', 'sell'], ['sell', 'buy']]) {
    await x.createOrder(s, 'market', open, 1)
    const [p] = await x.fetchPositions()
    assert.ok(p.collateral > 0 && p.initialMargin > 0 && p.marginMode === 'cross', JSON.stringify(p))
    await x.createOrder(s, 'market', close, 1, undefined, { reduceOnly: true })
  }
  const once = () => x.createOrder(s, 'limit', 'buy', 1, 110, { timeInForce: 'IOC', clientOrderId: 'once' })
  await once()
  Object.assign(x.exceptions.exact, x.exceptions.linear.exact) // as docs/clients/bots.md advises
  await assert.rejects(once(), { name: 'InvalidOrder' })
  assert.equal((await x.fetchLeverage(s)).longLeverage, 20)
  assert.equal((await x.fetchFundingRate(s)).fundingRate, 0)
  assert.deepEqual([await x.fetchFundingHistory(s), await x.fetchFundingRateHistory(s)], [[], []])
  assert.ok((await x.fetchMarkOHLCV(s, '1h')).length)
})

test('ccxt loads markets as freqtrade does, with the class that has spot markets too', async () => {
  const x = client(where, ccxt.pro.binance), s = 'SOL/USDT:USDT'
  Object.assign(x.options, { defaultType: 'swap', adjustForTimeDifference: true })
  x.enableRateLimit = false
  assert.deepEqual(Object.keys(await x.loadMarkets()).sort(), ['LINK/USDT:USDT', s])
  assert.equal((await x.fapiPrivateGetPositionSideDual()).dualSidePosition, false)
  assert.equal((await x.fapiPrivateGetMultiAssetsMargin()).multiAssetsMargin, false)
  assert.equal((await x.fetchLeverageTiers())[s][0].maxLeverage, 20)
  assert.ok((await x.fetchBalance()).USDT.total > 0)
  assert.ok((await x.fetchTickers())[s] && (await x.fetchBidsAsks())[s])
  assert.ok((await x.fetchOHLCV(s, '1m', 0)).length && (await x.fetchIndexOHLCV(s, '1m')).length)
})

test('the income adds up to the balance', async () => {
  const units = amount => BigInt(amount.replace('.', ''))
  const sum = (await rest.getIncomeHistory()).reduce((sum, row) => sum + units(row.income), 0n)
  assert.equal(sum, units((await rest.getBalanceV3())[0].balance))
})

test('a countdown outlives the gateway', async () => {
  const { orderId } = await rest.submitNewOrder({ ...bid })
  await rest.setCancelOrdersOnTimeout({ symbol, countdownTime: 2000 })
  process.kill(where.processes.find(p => p.name === 'gateway').pid, 'SIGKILL')
  await until('the order is cancelled', async () => (await rest.getOrder({ symbol, orderId })).status === 'CANCELED')
})
