// What the page asks for, and what it can do: an order's life, accounts, halts.
import { $, answer, call, count, grouped, list, make, row, set, sure } from './dom.js'

// life shows every record of an order.
export async function life(instrument, order) {
  $('#life [name=order]').value = order
  $('#life [name=account]').value = ''
  await showLife(instrument, order)
}

// lookUp shows the life of an order by its number or, with an account, by a client order id.
export async function lookUp(instrument, text, account) {
  if (!account && /^\d+$/.test(text)) return showLife(instrument, text)
  account ||= $('#ticket [name=account]').value
  const mine = newSearch()
  if (!account) return answer('#life', 'A client order id needs its account.', true)
  try {
    const found = await call(`watch/orders/${encodeURIComponent(instrument)}?${new URLSearchParams({ account, clientOrderId: text })}`)
    if (mine === search) await showLife(found.instrument, found.orderId)
  } catch (e) { if (mine === search) answer('#life', e.message, true) }
}

let search = 0 // only the latest search shows its result

function newSearch() {
  $('#life ol').replaceChildren()
  return ++search
}

// An order is answered before its records reach the shard, so one that is not found is asked for again, once a second.
const lifeAttempts = 30

async function showLife(instrument, order, attempts = lifeAttempts) {
  const mine = newSearch()
  if (attempts === lifeAttempts) answer('#life', `Reading order ${order} of ${instrument} …`)
  try {
    const steps = await call(`watch/orders/${encodeURIComponent(instrument)}/${order}`)
    if (mine !== search) return
    const first = steps[0].time
    answer('#life', `Order ${order} of ${instrument}: ${steps.length === 1 ? 'one record' : `${steps.length} records`}, on the disks of a quorum.`)
    list($('#life ol'), steps, () => make('li', {}, make('time'), make('span'), make('br'), make('small')), (li, s, i) => {
      set(li.children[0], i ? after(s.time - first) : new Date(s.time / 1e6).toLocaleString('en-GB'))
      set(li.children[1], s.price ? `${s.what}: ${count(s.volume)} at ${s.price}` : s.what)
      set(li.children[3], s.more)
    })
  } catch (e) {
    if (mine !== search) return
    answer('#life', e.message, true)
    if (e.status === 404 && attempts > 1) setTimeout(() => mine === search && showLife(instrument, order, attempts - 1), 1000)
  }
}

function after(ns) {
  if (!ns) return 'at once'
  return '+' + (ns < 1e6 ? `${Math.round(ns / 1000)} µs` : ns < 1e9 ? `${(ns / 1e6).toFixed(1)} ms` : `${(ns / 1e9).toFixed(1)} s`)
}

let shown = null // the account that is shown

const ordersMax = 50

// account shows what an account holds.
export async function account(now, id) {
  $('#account .holdings').replaceChildren()
  for (const b of ['#cancelall', '#stopaccount', '#stopparticipant']) $(b).hidden = true
  shown = null
  try {
    const a = await call(`v1/accounts/${id}`)
    const orders = now.may.orders ? await call(`v1/accounts/${id}/orders?limit=${ordersMax}`) : { orders: [] }
    const note = orders.more ? ` Only the first ${ordersMax} orders are shown.` : ''
    shown = id
    answer('#account', `${a.participant ? `Of ${a.participant}. ` : ''}${grouped(a.availableDecimal)} available of ${grouped(a.balanceDecimal)}; margin ${grouped(a.marginDecimal)}, held for orders ${grouped(a.frozenDecimal)}.${note}`)
    const held = a.positions.filter(p => [p.longToday, p.longHistory, p.shortToday, p.shortHistory].some(n => n !== '0'))
    table(['position', 'long', 'short', 'floating', 'realised'], held, p => [
      p.instrument, count(BigInt(p.longToday) + BigInt(p.longHistory)), count(BigInt(p.shortToday) + BigInt(p.shortHistory)), grouped(p.floatingDecimal), grouped(p.realisedDecimal),
    ])
    table(['asset', 'balance', 'locked', 'free'], a.assets, x => [x.asset, grouped(x.balance), grouped(x.locked), grouped(x.free)])
    table(['order', '', 'lots left', 'price'], orders.orders, o => [
      `${o.instrument} ${o.orderId}`, o.side === 'SIDE_BUY' ? 'buy' : 'sell', count(o.remaining), grouped(o.priceDecimal),
    ])
    $('#cancelall').hidden = !now.may.cancel || !orders.orders.length
    if (now.may.stop) await switches(a)
  } catch (e) { answer('#account', e.message, true) }
}

// switches offers to stop the account and its participant, or to let them trade again.
async function switches(a) {
  const { restrictions } = await call(`v1/participants${a.participant ? `?participant=${encodeURIComponent(a.participant)}` : ''}`)
  for (const [button, who, is] of [
    ['#stopaccount', `account ${a.account}`, r => r.account === a.account],
    ['#stopparticipant', a.participant, r => r.participant === a.participant && r.account === '0'],
  ]) {
    const stopped = restrictions.some(r => is(r) && (r.own !== 'TRADING_ALLOWED' || r.operator !== 'TRADING_ALLOWED'))
    $(button).hidden = !who
    set($(button), `${stopped ? 'Resume' : 'Stop'} ${who}`)
  }
}

function table(head, items, cells) {
  if (!items.length) return
  const body = make('tbody')
  list(body, items, row(head.length), (tr, item) => cells(item).forEach((text, i) => set(tr.children[i], text)))
  $('#account .holdings').append(make('table', {}, make('thead', {}, make('tr', {}, ...head.map(h => make('th', {}, h)))), body))
}

let last = null // what controls was given last

// controls shows the buttons that this person may press.
export function controls(now) {
  last = now
  const i = now.instruments.find(i => i.name === now.chosen)
  $('#control').hidden = !now.may.halt || !i
  if (!i) return
  set($('#halt'), `${i.halted ? 'Resume' : 'Halt'} ${i.name}`)
  $('#halt').disabled = i.expired
  $('#haltall').disabled = now.halted === now.listed
}

const halt = (name, halt) => call(`v1/instruments/${encodeURIComponent(name)}/halt`, {
  method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ halt }),
})

// act does what was confirmed, and says why if it can not.
async function act(work) {
  try { await work() } catch (e) { await sure(e.message) }
}

$('#halt').addEventListener('click', async () => {
  const i = last.instruments.find(i => i.name === last.chosen)
  const question = i.halted ? `Resume trading in ${i.name}?` : `Halt trading in ${i.name}? Orders are refused until somebody resumes it. Cancels are still taken.`
  if (await sure(question, i.halted ? 'Resume' : 'Halt')) act(() => halt(i.name, !i.halted))
})
$('#haltall').addEventListener('click', async () => {
  const names = last.listed > last.instruments.length ? ['*'] : last.instruments.filter(i => !i.halted).map(i => i.name)
  if (await sure(`Halt all ${count(last.listed - last.halted)} instruments? Nobody can trade until each of them is resumed.`, 'Halt everything')) {
    act(() => Promise.all(names.map(n => halt(n, true))))
  }
})
$('#cancelall').addEventListener('click', async () => {
  const id = shown
  if (!await sure(`Cancel all orders of account ${id}?`, 'Cancel all')) return
  await act(async () => {
    const { canceled } = await call(`v1/accounts/${id}/orders`, { method: 'DELETE' })
    await account(last, id)
    answer('#account', canceled === '1' ? 'One order was cancelled.' : `${count(canceled)} orders were cancelled.`)
  })
})
for (const button of ['#stopaccount', '#stopparticipant']) {
  $(button).addEventListener('click', async () => {
    const id = shown, [verb] = $(button).textContent.split(' '), who = $(button).textContent.slice(verb.length + 1)
    const said = await decide(verb === 'Stop', who, button === '#stopaccount' ? { account: id } : { participant: who })
    if (!said) return
    await account(last, id)
    answer('#account', said)
  })
}

// decide stops somebody, or lets them trade again, once that is confirmed. It returns what was done.
async function decide(stop, who, subject) {
  const question = stop ? `Stop ${who}? All its orders are cancelled, and new ones refused until somebody resumes it.` : `Take orders from ${who} again?`
  if (!await sure(question, stop ? 'Stop' : 'Resume')) return ''
  let said = ''
  await act(async () => {
    const { canceled } = await call('v1/participants/trading', {
      method: 'POST', headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ ...subject, trading: stop ? 'TRADING_STOPPED' : 'TRADING_ALLOWED' }),
    })
    said = stop ? `Stopped ${who}; orders cancelled: ${count(canceled)}.` : `Orders of ${who} are taken again.`
  })
  return said
}

const taken = { TRADING_ALLOWED: 'all', TRADING_CLOSING_ONLY: 'closing only', TRADING_STOPPED: 'none' }
const strictness = Object.keys(taken)
const strictest = r => strictness[Math.max(strictness.indexOf(r.own), strictness.indexOf(r.operator))]

// participants shows whom accounts belong to, and which orders are taken from them.
export async function participants(now) {
  if (!now.may.stop) return
  const { restrictions } = await call('v1/participants?all=true')
  const all = restrictions.filter(r => r.account === '0')
  $('#participants').hidden = !all.length
  list($('#participants tbody'), all, () => make('tr', {}, make('td', {}, make('button', { type: 'button', title: 'Show its accounts', onclick: e => accountsOf(now, e.target.textContent) })),
    make('td'), make('td'), make('td', {}, make('button', { type: 'button', onclick: async e => {
      const who = e.target.closest('tr').firstChild.textContent, said = await decide(e.target.textContent === 'Stop', who, { participant: who })
      if (!said) return
      await participants(now)
      answer('#participants', said)
    } }))), (tr, r) => {
    const [name, accounts, orders, stop] = tr.children, is = strictest(r)
    set(name.firstChild, r.participant)
    set(accounts, count(r.accounts))
    set(orders, taken[is])
    orders.classList.toggle('down', is !== 'TRADING_ALLOWED')
    set(stop.firstChild, is === 'TRADING_STOPPED' ? 'Resume' : 'Stop')
  })
}

async function accountsOf(now, participant) {
  await act(async () => {
    const { restrictions, more } = await call(`v1/participants?all=true&participant=${encodeURIComponent(participant)}`)
    const ids = restrictions.filter(r => r.account !== '0').map(r => r.account)
    answer('#participants', `Accounts of ${participant}${more ? ', the first ones' : ''}:`)
    $('#participants .accounts').replaceChildren(...ids.slice(0, 200).map(id => make('button', { type: 'button', onclick: () => account(now, id) }, id)))
  })
}
