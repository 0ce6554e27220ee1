// How things stand now: the depth of the chosen instrument, and one account's open orders and last fills.
// It asks only while it is open, because the first question makes the server keep all open orders in memory.
import { recall, remember } from './address.js'
import { millisOfNanos, paced, plain, request, sideOf, utc } from './api.js'
import { $, answer, grouped, list, row, set } from './dom.js'

const levelsMax = 10, rowsMax = 12

const section = $('#present details'), account = $('#account input')
let overview, instrument

const get = async (path, query) => (await request(path, query, { signal: AbortSignal.timeout(30_000) })).json()
const number = decimal => grouped(plain(decimal ?? ''))
const timeOf = nanos => utc(millisOfNanos(nanos)).slice(0, 19)

// fill shows rows of texts. The cell of a side gets its colour.
function fill(table, rows) {
  $(table).hidden = !rows.length
  list($(`${table} tbody`), rows, row($(`${table} thead tr`).children.length), (tr, cells) => cells.forEach((text, i) => {
    const isSide = $(`${table} thead tr`).children[i].textContent === 'side'
    set(tr.children[i], text)
    tr.children[i].className = isSide ? text : ''
  }))
}

export function forgetPresent() {
  for (const table of ['#depth table', '#open-orders', '#fills']) fill(table, [])
}

export function updatePresent(now, chosen) {
  overview = now
  instrument = chosen
  if (!section.open) return
  loadDepth()
  loadAccount()
}

const loadDepth = paced(async () => {
  const asked = instrument, hasEngine = overview.clusters.some(c => c.name === asked?.cluster && c.status)
  set($('#depth h3'), asked ? `Depth of ${asked.instrument}` : 'Depth')
  let rows = [], remark = 'Only an instrument of a running engine has open orders.', isFault = false
  try {
    if (hasEngine) {
      const { bids, asks } = await get('v1/depth', { instrument: asked.instrument, clusters: asked.cluster, limit: levelsMax })
      const level = side => l => [side, number(l.price), number(l.quantity), String(l.orders)]
      rows = [...asks.toReversed().map(level('sell')), ...bids.map(level('buy'))]
      remark = rows.length ? '' : 'No order rests in its book.'
    }
  } catch (e) {
    remark = e.message
    isFault = true
  }
  fill('#depth table', rows)
  answer('#depth', remark, isFault)
})

const orderRow = o => [timeOf(o.time), o.instrument, sideOf(o.side), number(o.price), number(o.remainingQuantity), o.status]

function fillRow({ event, role, side, bust }) {
  const t = event.trade, [fee, asset] = role === 'ROLE_MAKER' ? [t.makerFee, t.makerFeeAsset] : [t.takerFee, t.takerFeeAsset]
  const paid = fee ? `${number(fee)} ${asset || t.currency}` : ''
  return [timeOf(event.time), event.instrument, bust ? 'busted' : sideOf(side), number(t.price), number(t.quantity || t.volume), paid]
}

const loadAccount = paced(async () => {
  const asked = account.value.trim()
  let orders = [], fills = [], remark = asked ? '' : 'Enter an account as your engine names it.', isFault = false
  try {
    if (asked) {
      const open = await get('v1/order-states', { account: asked, open: true, limit: rowsMax })
      const last = await get('v1/fills', { account: asked, limit: rowsMax })
      orders = open.orders.map(orderRow)
      fills = last.found.map(fillRow)
      remark = [
        orders.length ? '' : 'It has no open orders.', open.next ? 'Only its newest open orders are shown.' : '',
        fills.length || last.next ? '' : 'It has no fills.', last.next ? 'Only its newest fills are shown.' : '',
      ].filter(Boolean).join(' ')
    }
  } catch (e) {
    remark = e.message
    isFault = true
  }
  if (asked !== account.value.trim()) return
  fill('#open-orders', orders)
  fill('#fills', fills)
  answer('#account', remark, isFault)
})

account.value = recall('account')
section.open = account.value !== ''
account.addEventListener('input', () => {
  fill('#open-orders', [])
  fill('#fills', [])
  answer('#account', '')
})
account.addEventListener('change', () => remember({ account: account.value.trim() }))
