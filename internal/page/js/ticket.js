// The order ticket, with the orders and positions of its account.
import { $, answer, call, count, grouped, make, row, set, sure } from './dom.js'
import { life } from './panels.js'

const form = $('#ticket form'), fields = form.elements
const ordersMax = 100
let now = { may: {} } // what the gateway has told
let unsure = null // an order that got no final answer

// ticket shows the ticket to who may trade.
export function ticket(told) {
  now = told
  $('#ticket').hidden = $('#mine').hidden = !now.may.trade
  if ($('#ticket .name').textContent !== now.chosen) fields.price.value = fields.trigger.value = ''
  set($('#ticket .name'), now.chosen)
  fields.price.placeholder = now.instruments.find(i => i.name === now.chosen)?.last ?? ''
}

function fitKind() {
  const market = fields.kind.value === 'KIND_MARKET'
  fields.price.disabled = market
  fields.force.disabled = market && !fields.trigger.value
}

// Each order gets a client order id, so that it can be sent again without trading twice.
const newID = () => 'page-' + crypto.getRandomValues(new BigUint64Array(1))[0].toString(36)

function orderOf(side) {
  const { account, kind, lots, price, trigger, force, effect, client } = fields
  const reduces = effect.value === 'OFFSET_REDUCE', timeInForce = force.disabled ? 'TIME_IN_FORCE_IOC' : force.value
  return {
    instrument: now.chosen, account: account.value, side, kind: kind.value, volume: lots.value, offset: effect.value, timeInForce,
    price: price.disabled ? '' : price.value, triggerPrice: trigger.value, clientOrderText: client.value || newID(), durable: true,
    cancelOwn: reduces && (trigger.value !== '' || /IOC|FOK/.test(timeInForce)), // a resting take-profit must not prevent an exit
  }
}

function outcome(a, order) {
  const rest = a.state === 'ORDER_STATE_CANCELED' ? 'cancelled' : 'open'
  const parts = [+a.filled && `${count(a.filled)} filled at ${grouped(a.averagePrice)}`, +a.remaining && `${count(a.remaining)} ${rest}`]
  const cut = order.volume - a.filled - a.remaining
  if (cut > 0 && order.offset === 'OFFSET_REDUCE') parts.push(`${count(cut)} cut because the position does not cover them`)
  return `Order ${a.orderId}: ${parts.filter(Boolean).join(', ') || rest}.`
}

// send sends an order. Until its outcome is known or given up, the ticket takes no other.
async function send(order) {
  $('#ticket fieldset').disabled = $('#unsure').hidden = true
  answer('#ticket', 'Sending …')
  let doubt = ''
  try {
    const a = await call('v1/orders', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(order) })
    if (a.rejectReason ? inconclusive(a.rejectReason, order.resend) : !a.durable) doubt = a.message || 'not stored yet'
    else if (a.rejectReason === 'duplicate-id') answer('#ticket', 'Rejected: an earlier order had this client order id. Enter another one, or none.', true)
    else if (a.rejectReason) answer('#ticket', `Rejected, ${a.rejectReason}: ${a.message}`, true)
    else { answer('#ticket', outcome(a, order)); fields.client.value = '' }
  } catch (e) {
    if (e.status < 500 && !order.resend) answer('#ticket', e.message, true)
    else doubt = e.message
  }
  if (doubt) answer('#ticket', `Order ${order.clientOrderText} may have been executed. Sending it again is safe. (${doubt})`, true)
  holdFor(doubt ? order : null)
  refresh()
}

// inconclusive says whether an order may have been executed despite its rejection. See Inconclusive in package exchangepb.
const inconclusive = (reason, resent) => ['unavailable', 'uncertain', 'too-old', ...resent ? ['too-many-requests', 'overloaded'] : []].includes(reason)

function holdFor(order) {
  unsure = order
  $('#ticket fieldset').disabled = !!order
  $('#unsure').hidden = !order
}

async function cancel(account, o) {
  try {
    const a = await call(`v1/orders/${o.orderId}?${new URLSearchParams({ account, instrument: o.instrument, durable: true })}`, { method: 'DELETE' })
    answer('#mine', a.durable && !a.rejectReason ? `Order ${o.orderId} was cancelled.` : `Order ${o.orderId}: ${a.message}`, !a.durable)
  } catch (e) { answer('#mine', e.message, true) }
  refresh()
}

// keyed gives a table a row for each item. A row stays with its item, so that a click never cancels another order.
function keyed(table, items, key, create, cells) {
  const body = table.tBodies[0], wanted = new Map(items.map(item => [key(item), item]))
  for (const tr of [...body.rows]) if (!wanted.has(tr.dataset.key)) tr.remove()
  const rows = new Map([...body.rows].map(tr => [tr.dataset.key, tr]))
  for (const [k, item] of wanted) {
    const tr = rows.get(k) ?? body.appendChild(create(item))
    tr.dataset.key = k
    cells(item).forEach((text, i) => set(tr.cells[i], text))
  }
  table.hidden = !items.length
}

function showOrders(account, orders) {
  keyed($('#mine .orders'), orders, o => `${o.instrument} ${o.orderId}`, o => {
    const tr = row(7)()
    tr.cells[1].className = o.side === 'SIDE_BUY' ? 'buy' : 'sell'
    tr.cells[5].append(make('button', { type: 'button', title: "This order's life", onclick: () => life(o.instrument, o.orderId) }, o.orderId))
    if (now.may.cancelOne) tr.cells[6].append(make('button', { type: 'button', onclick: () => cancel(account, o) }, 'Cancel'))
    return tr
  }, o => [
    o.instrument, (o.side === 'SIDE_BUY' ? 'buy' : 'sell') + (o.forced ? ', forced close' : o.offset === 'OFFSET_REDUCE' ? ', reduce only' : ''),
    o.offset === 'OFFSET_CLOSE_POSITION' ? 'all' : `${count(o.remaining)} of ${count(o.volume)}`,
    (o.kind === 'KIND_MARKET' ? 'market' : grouped(o.priceDecimal)) + (o.triggerPriceDecimal ? `, stop ${grouped(o.triggerPriceDecimal)}` : ''),
    o.clientOrderText || (+o.clientOrderId ? o.clientOrderId : '–'),
  ])
}

function showHoldings({ positions, assets }) {
  const lots = (p, side) => BigInt(p[side + 'Today']) + BigInt(p[side + 'History'])
  const held = (p, side) => lots(p, side) ? count(lots(p, side)) + (p[side + 'Price'] && ` at ${grouped(p[side + 'Price'])}`) : '–'
  keyed($('#mine .positions'), positions.filter(p => lots(p, 'long') || lots(p, 'short')), p => p.instrument, row(4),
    p => [p.instrument, held(p, 'long'), held(p, 'short'), grouped(p.floatingDecimal)])
  keyed($('#mine .assets'), assets, x => x.asset, row(3), x => [x.asset, grouped(x.balance), grouped(x.free)])
}

function showNothing(why) {
  set($('#funds'), why)
  showHoldings({ positions: [], assets: [] })
  showOrders('', [])
}

let asked = 0 // counts the refreshes, so that a late answer is dropped

async function refresh() {
  const account = fields.account.value, turn = ++asked
  if (!now.may.trade || !/^\d+$/.test(account)) return showNothing('Enter your account in the ticket.')
  try {
    const [a, { orders, more }] = await Promise.all([call(`v1/accounts/${account}`), call(`v1/accounts/${account}/orders?limit=${ordersMax}`)])
    if (turn !== asked) return
    const note = more ? ` Only the first ${ordersMax} orders are shown.` : orders.length ? '' : ' No open orders.'
    set($('#funds'), `Account ${account}: ${grouped(a.availableDecimal)} available of ${grouped(a.balanceDecimal)}.${note}`)
    showHoldings(a)
    showOrders(account, orders)
  } catch (e) { if (turn === asked) showNothing(e.message) }
}

async function poll() {
  if (!document.hidden) await refresh()
  setTimeout(poll, 1000)
}

// The form has no submit button: Enter in a field must not choose a side.
for (const button of form.querySelectorAll('[data-side]')) {
  button.addEventListener('click', async () => {
    if (!form.reportValidity()) return
    const o = orderOf(button.dataset.side), verb = button.textContent
    const terms = `at ${o.price || 'the market'}${o.triggerPrice && ` once the price reaches ${o.triggerPrice}`}`
    const chosen = [fields.kind, fields.effect, fields.force].filter(f => !f.disabled).map(f => f.selectedOptions[0].text).join(', ')
    if (await sure(`${verb} ${count(o.volume)} ${o.instrument} ${terms} (${chosen}), for account ${o.account}?`, verb)) send(o)
  })
}
$('#again').addEventListener('click', () => send({ ...unsure, resend: true }))
$('#giveup').addEventListener('click', () => {
  answer('#ticket', `Look order ${unsure.clientOrderText} up before you replace it.`, true)
  holdFor(null)
})
form.addEventListener('input', fitKind)
fields.account.addEventListener('change', () => {
  localStorage.account = fields.account.value
  showNothing('')
  answer('#mine', '')
  refresh()
})
fields.account.value = localStorage.account ?? ''
fitKind()
poll()
