// Calls to the server, and the pace at which the page makes them.

// request fails with the server's message, and with its status and code if there was an answer.
export async function request(path, query = {}, options = {}) {
  const url = new URL(path, location.origin + location.pathname) // fetch refuses an address with a password
  url.search = new URLSearchParams(Object.entries(query).filter(([, value]) => value))
  const response = await fetch(url, options).catch(e => { throw e.name === 'AbortError' ? e : new Error('The server does not answer.') })
  if (response.ok) return response
  const body = await response.json().catch(() => ({}))
  throw Object.assign(new Error(body.message || `The server answered ${response.status}.`), { status: response.status, code: body.code })
}

export const statement = (sql, parameters, query, signal) =>
  request('v1/sql', query, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ sql, parameters }), signal })

// absent returns the names of the clusters that would make a query fail.
export const absent = overview => overview.clusters.filter(c => ['down', 'starting'].includes(c.state)).map(c => c.name)

// statesOf returns a text that changes when a cluster comes, goes, starts or stops.
export const statesOf = overview => overview.clusters.map(c => `${c.name} ${c.state},`).join('')

// selectAtOnce returns the rows of one of the page's own queries, as objects.
export async function selectAtOnce(overview, sql, parameters = [], signal = undefined) {
  const { columns, rows } = await (await statement(sql, parameters, { timeZone: 'UTC', skipClusters: absent(overview).join() }, signal)).json()
  return rows.map(row => Object.fromEntries(columns.map((c, i) => [c.name, row[i]])))
}

let queue = Promise.resolve()

// select is selectAtOnce after the earlier calls: a browser has only six connections to a server, and the overview needs one.
export function select(...args) {
  const rows = queue.then(() => selectAtOnce(...args))
  queue = rows.catch(() => {})
  return rows
}

// paced returns a function that starts work, unless that is running or resting. It rests for ratio times as long as it ran,
// so a page that is left open takes a small share of the server. The shorter of two runs counts, because a first one is slow.
export function paced(work, ratio = 15) {
  let due = 0, tookBefore = 0
  return async (...args) => {
    const began = performance.now()
    if (began < due) return
    due = Infinity
    try {
      await work(...args)
    } finally {
      const took = performance.now() - began
      due = performance.now() + Math.min(ratio * Math.min(took, tookBefore), 60_000)
      tookBefore = took
    }
  }
}

// millisOf reads a date or a time of SQL as a clock shows it, and leaves its zone out. The page's own queries ask for UTC.
export function millisOf(text) {
  const [, day, time = '00:00:00'] = /^(\S+)(?: ([\d:.]+))?/.exec(text)
  return Date.parse(`${day}T${time}Z`)
}

// utc returns a time as in 2026-01-02 09:30:00.000.
export const utc = ms => Number.isFinite(ms) ? new Date(ms).toISOString().replace('T', ' ').slice(0, -1) : ''

// plain drops the zeros at the end of a decimal's fraction.
export const plain = decimal => decimal.includes('.') ? decimal.replace(/\.?0+$/, '') : decimal

const decimalsOf = decimal => plain(decimal).split('.')[1]?.length ?? 0

// decimalsFor returns the most decimals that one of the numbers needs.
export const decimalsFor = decimals => decimals.reduce((most, decimal) => Math.max(most, decimalsOf(decimal ?? '')), 0)

const paddedMax = 8

// padded gives a decimal as many decimals as its neighbours have, up to paddedMax, and drops no digit that counts.
export function padded(decimal, decimals) {
  const [whole, fraction = ''] = plain(decimal).split('.'), isFinite = /\d/.test(whole)
  return isFinite && decimals ? `${whole}.${fraction.padEnd(Math.min(decimals, paddedMax), '0')}` : whole
}

// shownID returns the text of an id or else its number, from an event of the feed.
export const shownID = (text, number) => text || (number && number !== '0' ? number : '')

export const sideOf = side => ({ SIDE_BUY: 'buy', SIDE_SELL: 'sell' })[side] ?? ''

export const millisOfNanos = nanos => Number(BigInt(nanos) / 1_000_000n)
