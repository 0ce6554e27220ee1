// The newest trades. Following the whole feed would make the writer's process encode every trade, so the page reads only
// the last records of each engine, once a second. SQL adds what lies further back, is trimmed, or was imported.
import { decimalsFor, millisOf, millisOfNanos, paced, padded, request, select, shownID, sideOf, statesOf, utc } from './api.js'
import { choose, doubtCandles, offer } from './candles.js'
import { $, answer, grouped, list, make, row, set } from './dom.js'

const shownMax = 12
const windowMin = 128, windowMax = 32_768 // records
const readBytesMax = 256 << 10, readsMax = 8
const othersEvery = 3000 // ms

let tails = new Map() // by cluster: its newest trades, the record up to which it was read, and how many records to read
let needsSQL = true, listed = '', hasAny = false, faults = {}

export const hasTrades = () => hasAny

function tailOf(cluster) {
  if (!tails.has(cluster)) tails.set(cluster, { trades: [], seen: 0, window: windowMin })
  return tails.get(cluster)
}

// forgetTrades is for a server that may have another store now. Answers that are under way go to the old map.
export function forgetTrades() {
  tails = new Map()
  needsSQL = true
  show()
}

export function updateTape(overview) {
  const hasOthers = overview.clusters.some(c => !c.status) // nothing tells when an import has added trades
  const edition = statesOf(overview) + (hasOthers ? Math.floor(performance.now() / othersEvery) : '')
  needsSQL ||= edition !== listed
  listed = edition
  for (const name of tails.keys()) {
    if (!overview.clusters.some(c => c.name === name)) tails.delete(name)
  }
  readFeeds(overview)
  if (needsSQL && overview.hasSql) readSQL(overview)
}

const readFeeds = paced(async overview => {
  faults.feed = ''
  for (const { name, status } of overview.clusters.filter(c => c.status)) {
    await catchUp(name, Number(status.durable)).catch(e => { faults.feed = `The trades of ${name} may be old: ${e.message}` })
  }
  show()
}, 2)

const readSQL = paced(async overview => {
  needsSQL = false
  const asked = new Map(overview.clusters.map(c => [c.name, tailOf(c.name)]))
  try {
    const rows = await select(overview, `from trades order by time desc, global_seq desc limit ${shownMax}`)
    const found = Map.groupBy(rows.map(fromSQL), t => t.cluster)
    for (const { name, status } of overview.clusters) {
      const trades = found.get(name) ?? []
      if (status) trades.forEach(t => add(asked.get(name), t))
      else renew(asked.get(name), trades)
    }
    faults.sql = ''
  } catch (e) {
    needsSQL = true
    faults.sql = `Older trades are missing: ${e.message}`
  }
  show()
})

// renew is for a cluster without a feed, where only SQL shows that an import has taken trades back.
function renew(tail, trades) {
  const notIn = others => t => !others.some(other => other.seq === t.seq)
  const changed = [...tail.trades.filter(notIn(trades)), ...trades.filter(notIn(tail.trades))]
  changed.forEach(doubtCandles)
  tail.trades = trades
}

// catchUp looks for a window of the last records that has enough trades, but not so many that the newest are cut off.
async function catchUp(cluster, durable) {
  if (durable < tailOf(cluster).seen) tails.delete(cluster) // it was restored, or is another store
  const tail = tailOf(cluster)
  if (durable === tail.seen) return
  let tooNarrow = 0, tooWide = 0, lacks = false
  for (let reads = 0; reads < readsMax; reads++) {
    const tried = tail.window, after = Math.max(tail.seen, durable - tried)
    const { events, isCut, isTrimmed } = await read(cluster, after).catch(unlessTrimmed)
    const hasSkipped = after > tail.seen || isTrimmed
    if (hasSkipped && tail.seen > 0) tail.trades = [] // an unread bust may have undone them
    events.slice(-shownMax).forEach(e => add(tail, fromFeed(cluster, e)))
    events.filter(e => e.undoes).forEach(bust => noteUndone(tail, cluster, bust))
    lacks = isCut ? tried > windowMin : hasSkipped && events.length < shownMax
    if (isCut) tooWide = tried
    else if (lacks) tooNarrow = tried
    if (tooNarrow && tooWide) tail.window = Math.floor((tooNarrow + tooWide) / 2)
    else if (isCut || events.length > 8 * shownMax) tail.window = Math.max(windowMin, tried >> 2)
    else if (lacks && !isTrimmed) tail.window = Math.min(windowMax, tried * 4)
    if (!lacks || tail.window === tried) break
  }
  needsSQL ||= lacks
  tail.seen = durable
}

function unlessTrimmed(error) {
  const outOfRange = 11 // gRPC's code
  if (error.code !== outOfRange) throw error
  return { events: [], isTrimmed: true }
}

async function read(cluster, after) {
  const query = { clusters: cluster, after: `${cluster}:${after}`, types: 'trade,bust', untilNow: true }
  const response = await request('v1/feed', query, { signal: AbortSignal.timeout(10_000) })
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  let text = '', isCut = false
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    text += part.value
    isCut = text.length > readBytesMax && text.lastIndexOf('\n\n') > text.indexOf('"type":') // one transaction must be whole
    if (isCut) await reader.cancel()
  }
  const messages = text.split('\n').slice(0, -1).filter(line => line.startsWith('data: ')).map(line => JSON.parse(line.slice('data: '.length)))
  const failure = messages.find(m => m.code)
  if (failure) throw Object.assign(new Error(failure.message), { code: failure.code })
  return { events: messages.flatMap(m => m.events ?? []), isCut }
}

function noteUndone(tail, cluster, bust) {
  const undone = tail.trades.find(t => t.seq === Number(bust.undoes))
  if (undone) undone.isUndone = true
  doubtCandles({ cluster, instrument: bust.instrument })
}

function fromFeed(cluster, e) {
  const t = e.trade ?? e.bust
  return {
    cluster, seq: Number(e.globalSeq), time: millisOfNanos(e.time), instrument: e.instrument, isBust: e.type === 'bust',
    undoesNothing: e.undoesNothing, hasNoTaker: t.noTaker,
    side: sideOf(t.takerSide), price: t.price, quantity: t.quantity || t.volume,
    taker: shownID(t.takerAccountText, t.takerAccount), maker: shownID(t.makerAccountText, t.makerAccount), fields: e.fields ?? {},
  }
}

const fromSQL = t => ({
  cluster: t.cluster, seq: Number(t.global_seq), time: millisOf(t.time), instrument: t.instrument, isBust: false, hasNoTaker: t.taker_side === 'none',
  side: t.taker_side === 'none' ? '' : t.taker_side ?? '', price: t.price, quantity: t.quantity ?? t.volume,
  taker: shownID(t.taker_account_text, t.taker_account), maker: shownID(t.maker_account_text, t.maker_account), fields: JSON.parse(t.fields ?? '{}'),
})

function add(tail, trade) {
  if (tail.trades.some(t => t.seq === trade.seq)) return
  tail.trades = [...tail.trades, trade].sort((a, b) => b.seq - a.seq).slice(0, shownMax)
}

// newest merges the clusters by time. Each keeps its own order, even if its engine's times go back.
function newest() {
  const queues = [...tails.values()].map(tail => [...tail.trades]), merged = []
  while (merged.length < shownMax && queues.some(q => q.length)) {
    merged.push(queues.filter(q => q.length).reduce((a, b) => b[0].time > a[0].time ? b : a).shift())
  }
  return merged
}

function details(t) {
  const [buyer, seller] = t.side === 'buy' ? [t.taker, t.maker] : [t.maker, t.taker]
  const between = t.side || t.hasNoTaker ? '←' : '↔' // who has bought may be unknown
  const accounts = buyer || seller ? [`${buyer || '–'} ${between} ${seller || '–'}`] : []
  const remark = t.isBust ? [t.undoesNothing ? 'fits no trade' : 'undoes an earlier trade'] : []
  return [...remark, ...accounts, ...Object.entries(t.fields).map(([name, value]) => `${name}: ${value}`)].join(' · ')
}

// aligned gives a trade's price or quantity as many decimals as the others of its instrument have.
function aligned(trade, name, trades) {
  const decimals = decimalsFor(trades.filter(t => t.instrument === trade.instrument).map(t => t[name]))
  return grouped(padded(trade[name] ?? '', decimals))
}

function show() {
  const trades = newest(), today = utc(Date.now()).slice(0, 10), fault = faults.feed || faults.sql
  hasAny = trades.length > 0
  trades.forEach(offer)
  list($('#tape tbody'), trades, row(6), (tr, t) => {
    const [time, instrument, side, price, quantity, more] = tr.children, when = utc(t.time)
    set(time, when.startsWith(today) ? when.slice(11) : when.slice(0, 19))
    if (!instrument.firstChild) instrument.append(make('button', { type: 'button' }))
    set(instrument.firstChild, t.instrument)
    instrument.firstChild.title = `Candles of ${t.instrument}, of ${t.cluster}`
    instrument.firstChild.onclick = () => choose(t)
    set(side, t.isBust ? 'bust' : t.isUndone ? 'busted' : t.side)
    side.className = t.isBust || t.isUndone ? 'bust' : t.side
    tr.classList.toggle('undone', Boolean(t.isUndone))
    set(price, aligned(t, 'price', trades))
    set(quantity, aligned(t, 'quantity', trades))
    set(more, details(t))
    more.title = more.textContent
  })
  answer('#tape', fault || (hasAny ? '' : 'No trade yet.'), Boolean(fault))
}
