import { $, answer, call, clock, count, list, make, row, set } from './dom.js'
import { candles, depth, merge } from './draw.js'
import { Link } from './link.js'
import { account, controls, life, lookUp, participants } from './panels.js'
import { ticket } from './ticket.js'

// What the gateway has told.
const now = { instruments: [], listed: 0, halted: 0, exchanges: [], members: 0, book: null, trades: [], bars: [], opens: {}, may: {}, chosen: '' }
const drawn = new Set() // what must be drawn anew with the next picture
let pointer = null, span = 10_000, rate = null

const draw = what => { if (!drawn.size) requestAnimationFrame(paint); drawn.add(what) }
const instrument = () => now.instruments.find(i => i.name === now.chosen)
const decimals = () => (instrument()?.tick.split('.')[1] ?? '').length

function paint() {
  if (drawn.has('chart')) {
    const bars = merge(now.bars, span), b = candles($('#candles'), bars, span, decimals(), pointer) ?? bars.at(-1)
    set($('#ohlc'), b ? `${clock(b.time)}  open ${b.open}  high ${b.high}  low ${b.low}  close ${b.close}  ${count(b.volume)} lots` : 'no trades yet')
  }
  if (drawn.has('depth') && now.book) depth($('#curve'), now.book.bids, now.book.asks)
  drawn.clear()
}

function choose(name) {
  if (name === now.chosen) return
  Object.assign(now, { chosen: name, book: null, trades: [], bars: [] })
  history.replaceState(null, '', '#' + encodeURIComponent(name))
  set($('#chart .name'), name)
  for (const t of document.querySelectorAll('#book tbody, #tape tbody')) t.replaceChildren()
  set($('#spread'), '')
  draw('chart')
  showInstruments()
  link.watch(name)
}

// named returns the first names that begin with a text. Of a long list, the gateway sends only the most traded.
const named = async (prefix, limit) => (await call(`v1/instruments?limit=${limit}&prefix=${encodeURIComponent(prefix)}`)).instruments.map(i => i.name)

// find chooses an instrument that may not be shown, and returns whether it is listed.
async function find(name) {
  const listed = await call(`v1/instruments/${encodeURIComponent(name)}/book?depth=1`).then(() => true, () => false)
  if (listed) choose(name)
  return listed
}

const search = $('#instruments input')
search.addEventListener('input', async () => {
  const prefix = search.value
  search.setCustomValidity('')
  const names = await named(prefix, 20).catch(() => [])
  if (prefix === search.value) $('#names').replaceChildren(...names.map(value => make('option', { value })))
})
search.form.addEventListener('submit', async e => {
  e.preventDefault()
  if (await find(search.value)) return
  search.setCustomValidity(`${search.value} was not found.`)
  search.reportValidity()
})

function showInstruments() {
  search.form.hidden = now.listed <= now.instruments.length
  set($('#instruments .answer'), `The most traded of ${count(now.listed)}.`)
  list($('#instruments tbody'), now.instruments, () => {
    const tr = row(4)()
    tr.children[0].append(make('button', { type: 'button', onclick: e => choose(e.target.textContent) }))
    tr.children[2].className = 'wide'
    return tr
  }, (tr, i) => {
    const [name, last, change, lots] = tr.children, from = i.settlement || now.opens[i.name], moved = i.last && from ? +i.last - +from : 0
    tr.className = [i.name === now.chosen && 'chosen', i.expired ? 'expired' : i.halted ? 'halted' : i.phase].filter(Boolean).join(' ')
    set(name.firstChild, i.name)
    name.firstChild.setAttribute('aria-pressed', i.name === now.chosen)
    set(last, i.last || '–')
    set(change, from && i.last ? (moved > 0 ? '▲ ' : moved < 0 ? '▼ ' : '') + Math.abs(moved).toFixed((i.tick.split('.')[1] ?? '').length) : '–')
    change.title = from ? `since the ${i.settlement ? 'settlement' : 'first trade'} at ${from}` : ''
    change.className = 'wide ' + (moved > 0 ? 'up' : moved < 0 ? 'down' : '')
    set(lots, count(i.volume))
  })
  controls(now)
  ticket(now)
}

const levels = 10
function showBook(book) {
  if (book.instrument !== now.chosen) return
  now.book = book
  const asks = book.asks.slice(0, levels), bids = book.bids.slice(0, levels), most = Math.max(1, ...[...asks, ...bids].map(l => l.volume))
  const create = () => { const tr = row(4)(); tr.children[2].className = 'bar'; tr.children[2].append(make('div')); return tr }
  const fill = (tr, l) => {
    set(tr.children[0], l.price)
    set(tr.children[1], count(l.volume))
    tr.children[2].firstChild.style.width = `${100 * l.volume / most}%`
    set(tr.children[3], l.orders)
  }
  list($('#book .asks'), asks.reverse(), create, fill)
  list($('#book .bids'), bids, create, fill)
  set($('#spread'), book.asks[0] && book.bids[0] ? 'spread ' + (+book.asks[0].price - +book.bids[0].price).toFixed(decimals()) : 'one side is empty')
  draw('depth')
}

function showTrades(trades) {
  const last = now.trades[0]?.seq ?? 0
  now.trades = [...trades.filter(t => t.seq > last).reverse(), ...now.trades].slice(0, 24)
  list($('#tape tbody'), now.trades, () => {
    const tr = row(4)()
    tr.children[0].append(make('span', {}), make('small', { title: "The trade's id, which a bust needs" }))
    tr.children[3].append(make('button', { type: 'button', title: "This order's life", onclick: e => life(now.chosen, e.target.textContent) }))
    return tr
  }, (tr, t) => {
    set(tr.children[0].firstChild, clock(t.time))
    set(tr.children[0].lastChild, `trade ${t.id}`)
    set(tr.children[1], (t.side === 'buy' ? '▲ ' : '▼ ') + t.price)
    tr.children[1].className = t.side
    set(tr.children[2], count(t.volume))
    set(tr.children[3].firstChild, t.taker)
  })
}

function dropTrades() {
  Object.assign(now, { trades: [], bars: [] })
  showTrades([])
  draw('chart')
}

function showBars(bars) {
  const from = bars[0].time
  now.bars = [...now.bars.filter(b => b.time < from), ...bars].slice(-1440)
  draw('chart')
}

function showExchanges(all) {
  now.exchanges = all
  list($('#exchanges'), all, () => make('li', {}, make('b'), make('small'), make('small')), (li, x) => {
    li.className = x.state
    const [state, address, more] = li.children
    set(state, { active: 'takes orders', standby: 'stands by', down: 'does not answer' }[x.state])
    set(address, x.address)
    set(more, x.state === 'down' ? '' : x.state === 'active' ? (x.covered ? 'the other one can take over' : 'nobody can take over') : `${count(x.lag)} records behind`)
  })
  const active = all.find(x => x.state === 'active'), at = performance.now()
  set($('#lag'), active ? count(active.lag) : '–')
  if (!active) { rate = null; set($('#rate'), '–'); return }
  if (!rate || rate.address !== active.address) rate = { address: active.address, at, global_seq: active.global_seq }
  if (at - rate.at < 1000) return
  set($('#rate'), count(Math.round((active.global_seq - rate.global_seq) / (at - rate.at) * 1000)))
  Object.assign(rate, { at, global_seq: active.global_seq })
}

function showShards(shards) {
  now.members = shards.reduce((n, s) => n + s.members.length, 0)
  list($('#shards'), shards, () => make('div', { class: 'shard' }, make('div', {}, make('b'), make('small'), make('small')), make('ul', { class: 'processes' })), (div, s) => {
    const [name, term, instruments] = div.firstChild.children
    set(name, s.name)
    set(term, `term ${s.term}`)
    set(instruments, s.leader ? '' : 'no leader')
    list(div.lastChild, s.members, () => make('li', {}, make('b'), make('small')), (li, m) => {
      const state = m.state === 'leader' && m.id !== s.leader ? 'follower' : m.state
      li.className = state
      set(li.firstChild, m.id)
      set(li.lastChild, m.problem || (state === 'down' ? 'does not answer' : state === 'follower' && m.lag ? `follows, lacks ${count(m.lag)}` : { leader: 'leads', follower: 'follows' }[state] ?? state))
    })
  })
}

function showJournal(lines) {
  const known = $('#journal ol').children.length && +$('#journal ol').firstChild.dataset.time
  const fresh = lines.filter(l => l.time > known)
  for (const l of fresh) {
    const li = make('li', { class: l.bad ? 'bad' : '' }, make('time', {}, clock(l.time)), l.text)
    li.dataset.time = l.time
    $('#journal ol').prepend(li)
  }
  while ($('#journal ol').children.length > 50) $('#journal ol').lastChild.remove()
}

// stand asks for the participants. That fails while nobody answers, which the page says already.
const stand = () => document.hidden || participants(now).catch(() => {})
setInterval(stand, 5000)

let ages = {}
const link = new Link({
  hello(h) {
    now.may = h.may
    document.body.classList.toggle('trader', !h.may.cluster)
    controls(now)
    ticket(now)
    stand()
  },
  opens(prices) { now.opens = prices; showInstruments() },
  listed(counts) { Object.assign(now, counts); if (now.instruments.length) showInstruments() },
  instruments(all) {
    now.instruments = all
    const wanted = decodeURIComponent(location.hash.slice(1))
    if (!instrument() && all.length) {
      const linked = wanted && !now.chosen
      choose((all.find(i => i.name === wanted) ?? all[0]).name)
      if (linked && wanted !== now.chosen && now.listed > all.length) find(wanted)
    }
    showInstruments()
  },
  exchanges: showExchanges, shards: showShards, journal: showJournal, book: showBook, trades: showTrades, bars: showBars, abandoned: dropTrades,
  backup(b) { answer('#machines', b.text, b.bad) },
  delay(d) { set($('#delay'), `${d.p50.toFixed(d.p50 < 10 ? 1 : 0)} ms`) },
  alive(a) { ages = a },
}, ({ ever, live, quiet }) => {
  set($('#link'), live ? 'live' : ever ? 'reconnecting' : 'connecting')
  $('#link').classList.toggle('live', live)
  const seconds = ms => `${Math.round(ms / 1000)} s`
  const old = []
  if (ever && !live) old.push(`No news from the gateway for ${seconds(quiet)}: everything here is old.`)
  else if (live) {
    // The gateway asks less often where there is much to ask for.
    if (ages.exchanges < 0) old.push('The exchange has not answered yet.')
    else if (ages.exchanges > 3000 + now.listed / 10) old.push(`The exchange has not answered for ${seconds(ages.exchanges)}: books and prices are old.`)
    else if (ages.book > 3000) old.push(`The book is ${seconds(ages.book)} old.`)
    if (now.may.cluster && ages.shards > 3000 + 10 * now.members) old.push(`The shards have not been asked for ${seconds(ages.shards)}.`)
  }
  set($('#old'), old.join(' '))
  $('#old').hidden = !old.length
})
link.watch('')

// Candles of any length are made of those of 10 s.
for (const [name, ms] of [['10 s', 10_000], ['1 min', 60_000], ['5 min', 300_000]]) {
  $('#spans').append(make('button', { type: 'button', 'aria-pressed': ms === span, onclick: e => {
    span = ms
    for (const b of $('#spans').children) b.setAttribute('aria-pressed', b === e.target)
    draw('chart')
  } }, name))
}
$('#candles').addEventListener('pointermove', e => { pointer = e.offsetX; draw('chart') })
$('#candles').addEventListener('pointerleave', () => { pointer = null; draw('chart') })
const redraw = () => { draw('chart'); draw('depth') }
new ResizeObserver(redraw).observe($('#candles'))
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', redraw)

const root = document.documentElement
if (localStorage.theme) root.dataset.theme = localStorage.theme
$('#theme').addEventListener('click', () => {
  const dark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches
  localStorage.theme = root.dataset.theme = dark ? 'light' : 'dark'
  redraw()
})

document.addEventListener('keydown', e => {
  if (e.target.matches('input, select') || e.ctrlKey || e.metaKey || e.altKey || $('#ask').open) return
  if (e.key === '/') { e.preventDefault(); $('#life input').focus() }
  const chosen = now.instruments[+e.key - 1]
  if (chosen) choose(chosen.name)
})
$('#life form').addEventListener('submit', e => { e.preventDefault(); lookUp(now.chosen, e.target.order.value, e.target.account.value) })
$('#account form').addEventListener('submit', e => { e.preventDefault(); account(now, e.target.account.value) })
