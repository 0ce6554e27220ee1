// Candles of one instrument, from SQL's bars().
import { absent, millisOf, paced, plain, select, statesOf, utc } from './api.js'
import { $, answer, grouped, make } from './dom.js'
import { candles } from './draw.js'

const spans = { '1s': 1000, '1m': 60_000, '15m': 900_000, '1h': 3_600_000, '1d': 86_400_000 }
const barsMax = 120, instrumentsMax = 2000
const labelEvery = 14 // bars
const listEvery = 60_000 // ms; the newest trades bring most instruments sooner

const picker = $('#chart select'), canvas = $('#chart canvas')
const instruments = new Map() // by the value of their options
let overview, listed, pointer = null
let view // the chosen instrument and span, and their bars

const keyOf = ({ cluster, instrument }) => `${cluster}/${instrument}`

// offer adds an instrument to the list. The first one is shown.
export function offer(found) {
  if (instruments.size < 2 * instrumentsMax) enter(found)
  if (!view) choose(found)
}

function enter({ cluster, instrument }) {
  const key = keyOf({ cluster, instrument })
  if (instruments.has(key)) return
  instruments.set(key, { cluster, instrument })
  let group = [...picker.children].find(g => g.label === cluster)
  if (!group) group = picker.appendChild(make('optgroup', { label: cluster }))
  group.insertBefore(make('option', { value: key }, instrument), [...group.children].find(o => o.value > key) ?? null)
}

// choose shows an instrument. Without a span, one is picked that suits its trades.
export function choose({ cluster, instrument }, span = view?.chosenSpan) {
  enter({ cluster, instrument })
  picker.value = keyOf({ cluster, instrument })
  view?.leaving.abort()
  view = { cluster, instrument, chosenSpan: span, span: span ?? '1m', bars: [], wholeDue: 0, leaving: new AbortController(), refresh: paced(load, 10) }
  refresh()
}

export function updateCandles(now) {
  overview = now
  const isGone = cluster => !overview.clusters.some(c => c.name === cluster)
  for (const group of [...picker.children].filter(g => isGone(g.label))) {
    for (const option of group.children) instruments.delete(option.value)
    group.remove()
  }
  if (view && isGone(view.cluster)) view = undefined
  const edition = statesOf(overview) + Math.floor(performance.now() / listEvery)
  if (overview.hasSql && edition !== listed) listInstruments(edition)
  refresh()
}

const listInstruments = paced(async edition => {
  const rows = await select(overview, `select cluster, instrument from instruments order by all limit ${instrumentsMax}`).catch(() => null)
  rows?.forEach(enter) // after a failure it is called again, and the candles say what is wrong
  if (rows) listed = edition
  if (view) picker.value = keyOf(view)
})

function obstacle() {
  if (!overview) return 'Loading…'
  if (!overview.hasSql) return 'Candles need SQL, which does not answer.'
  if (!view) return 'Candles begin with the first trade.'
  return absent(overview).includes(view.cluster) ? `Engine ${view.cluster} does not run.` : ''
}

// progress changes when a cluster may have new trades. It is '' if that cannot be seen.
const progress = cluster => overview.clusters.find(c => c.name === cluster)?.status?.durable ?? ''

function refresh() {
  if (!obstacle()) {
    const hasNews = view.loadedAt !== progress(view.cluster)
    const isWholeDue = performance.now() > view.wholeDue && (view.isPatched || view.loadedAt === '')
    if (hasNews || isWholeDue) view.refresh(view)
  }
  draw()
}

// load mostly asks only for the last bars. Now and then it asks for all, because a bust or a late trade changes an older one.
async function load(v) {
  const began = performance.now(), isWhole = began > v.wholeDue || !v.bars.length, at = progress(v.cluster)
  try {
    if (isWhole) {
      await loadWhole(v)
      v.wholeDue = performance.now() + Math.max(20_000, 60 * (performance.now() - began))
    } else {
      const since = v.bars.at(-1).time
      v.bars = [...v.bars.filter(b => b.time < since), ...await barsSince(v, since)].slice(-barsMax)
    }
    Object.assign(v, { loadedAt: at, isPatched: !isWhole, fault: '' })
  } catch (e) {
    v.fault = e.message
  }
  draw()
}

async function loadWhole(v) {
  const [last] = await select(overview, 'select time from trades where cluster = $1 and instrument = $2 order by time desc limit 1', [v.cluster, v.instrument], v.leaving.signal)
  const upToLast = () => barsSince(v, (Math.floor(millisOf(last.time) / spans[v.span]) - barsMax + 1) * spans[v.span])
  if (!last) return
  let bars = await upToLast()
  const isYoung = bars.length > 0 && millisOf(last.time) - bars[0].time < 10 * spans['1m']
  if (!v.chosenSpan && v.loadedAt === undefined && isYoung) {
    v.span = '1s'
    bars = await upToLast()
  }
  v.bars = bars
}

async function barsSince(v, since) {
  const sql = `from bars('${v.span}') where cluster = $1 and instrument = $2 and time >= $3::timestamptz order by time desc limit ${barsMax}`
  const rows = await select(overview, sql, [v.cluster, v.instrument, new Date(since).toISOString()], v.leaving.signal)
  return rows.reverse().map(b => ({ ...b, time: millisOf(b.time), volume: Number(b.quantity ?? b.volume) }))
}

function label(bar) {
  const place = view.bars.length - 1 - view.bars.indexOf(bar), time = utc(bar.time)
  if (place % labelEvery) return ''
  return { '1s': time.slice(11, 19), '1m': time.slice(11, 16), '1d': time.slice(0, 10) }[view.span] ?? time.slice(5, 16)
}

function draw() {
  const bars = view?.bars ?? [], fault = obstacle() || view.fault
  for (const button of $('#spans').children) button.ariaPressed = button.textContent === view?.span
  const decimals = Math.max(0, ...bars.flatMap(b => [b.high, b.low]).map(price => plain(price).split('.')[1]?.length ?? 0))
  const bar = candles(canvas, bars, spans[view?.span], decimals, pointer, label) ?? bars.at(-1)
  if (fault) return answer('#chart', fault, Boolean(view && overview))
  if (!bar) return answer('#chart', view.loadedAt === undefined ? 'Loading…' : 'It has no trades yet.')
  const prices = ['open', 'high', 'low', 'close'].map(name => `${name}\u00a0${grouped(plain(bar[name]))}`)
  answer('#chart', [utc(bar.time).slice(0, { '1s': 19, '1d': 10 }[view.span] ?? 16), ...prices].join(' · '))
}

$('#spans').append(...Object.keys(spans).map(span => make('button', { type: 'button', onclick: () => view && choose(view, span) }, span)))
picker.addEventListener('change', () => choose(instruments.get(picker.value)))
canvas.addEventListener('pointermove', e => { pointer = e.offsetX; draw() })
canvas.addEventListener('pointerleave', () => { pointer = null; draw() })
new ResizeObserver(draw).observe(canvas)
